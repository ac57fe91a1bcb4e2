#include <doctest/doctest.h>
#include <initializer_list>
#include <string>
#include <vector>

#include "lockd/members/address_book.h"

namespace lockd {
namespace {

// Whose word counts for where a node is reached.

constexpr base::NodeId kNode{3};
using Texts = std::vector<std::string>;

MemberSet set_with(const Texts& addresses, bool placed) {
  MemberSet set;
  Member member;
  member.id = kNode;
  member.addresses = addresses;
  member.placed = placed;
  set.members.push_back(member);
  return set;
}

TEST_CASE("what people have set counts first, then the file, the member set, and what is told") {
  AddressBook book({});
  CHECK(book.of(kNode).empty());
  Notice notice;
  notice.members = {{kNode, "told:1"}};
  book.learn(notice);
  CHECK(book.of(kNode) == Texts{"told:1"});
  book.learn(set_with({"set:1"}, false));
  CHECK(book.of(kNode) == Texts{"set:1"});
  book.learn(AddressBook::Addresses{{kNode, {"file:1"}}});
  CHECK(book.of(kNode) == Texts{"file:1"});
  CHECK(book.all().at(kNode) == Texts{"file:1"});
  book.learn(set_with({"placed:1", "placed:2"}, true));
  CHECK(book.of(kNode) == Texts{"placed:1", "placed:2"});
  CHECK(book.all().at(kNode) == Texts{"placed:1", "placed:2"});
  CHECK(book.of_file(kNode) == Texts{"file:1"});
}

}  // namespace
}  // namespace lockd
