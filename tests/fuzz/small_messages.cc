// Parses the messages whose formats are too small for targets of their own.
#include "base/cpg_name.h"
#include "liblock/corosync/cpg_message.h"
#include "lockd/clients/corosync/vote_quorum.h"
#include "lockd/clients/groups/group_flow.h"
#include "lockd/members/relatives.h"
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/common/keeper_message.h"
#include "tools/relay/socks.h"

namespace fuzz::small_messages {

namespace {

void check_cpg(corosync::CpgAssembly& assembly, base::Bytes bytes) {
  if (const auto piece = corosync::CpgPiece::read(bytes)) {
    const auto whole = assembly.add({}, *piece);
    require(!whole || whole->size() == piece->total, "a message has its announced length");
  }
  const std::string name = base::text_of(bytes);
  require(base::cpg_name_of(base::cpg_key_of(name), name) == name, "a group keeps its name");
  base::GroupKey key;
  std::copy_n(bytes.begin(), std::min(bytes.size(), key.bytes.size()), key.bytes.begin());
  const bool is_short = base::cpg_name_of(key, "").has_value();
  require(!base::cpg_long_name_size(key) || !is_short, "no name is both short and long");
}

void check_keeper(auto decode, base::Bytes bytes) {
  const auto message = decode(bytes);
  if (!message) return;
  const auto again = decode(encode(*message));
  require(again && encode(*again) == encode(*message), "a keeper's message survives a round trip");
}

void check_socks(base::Bytes bytes) {
  if (const auto hello = tools::relay::socks_hello(bytes); hello && *hello)
    require(**hello <= bytes.size(), "a SOCKS greeting ends within the input");
  if (const auto request = tools::relay::socks_request(bytes); request && *request)
    require((*request)->size <= bytes.size(), "a SOCKS request ends within the input");
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  corosync::CpgAssembly assembly;
  lockd::VoteQuorum quorum(base::NodeId{1}, {}, std::chrono::seconds(1));
  for (Input input(data, size); !input.empty();) {
    const base::Bytes bytes = input.piece();
    quorum.on_delivery(base::NodeId{2}, bytes);
    check_cpg(assembly, bytes);
    check_keeper(tools::lockctl::decode_request, bytes);
    check_keeper(tools::lockctl::decode_answer, bytes);
    check_socks(bytes);
    if (const auto pause = lockd::GroupFlow::decode(bytes))
      require(equal(lockd::GroupFlow::encode(*pause), bytes), "a pause has one encoding");
    if (const auto notice = lockd::decode_from_relative({}, bytes, true)) {
      require(lockd::decode_from_relative({}, lockd::encode_for_relatives({1}, *notice), false) ==
                  notice,
              "a relative's notice survives a round trip");
    }
  }
}

}  // namespace fuzz::small_messages
