#include "lockd/members/address_book.h"

#include "lockd/members/neighbours.h"

namespace lockd {

void AddressBook::learn(Addresses of_file) {
  of_file_ = std::move(of_file);
}

void AddressBook::learn(const MemberSet& set) {
  of_set_.clear();
  placed_.clear();
  for (const Member& member : set.members) {
    if (member.addresses.empty()) continue;
    (member.placed ? placed_ : of_set_)[member.id] = member.addresses;
  }
}

void AddressBook::learn(const Notice& notice) {
  for (const Notice::Contact& contact : notice.members) {
    const bool room = told_.size() < Neighbours::kNeighboursMax || told_.count(contact.node) != 0;
    if (!contact.address.empty() && room) told_[contact.node] = contact.address;
  }
}

std::vector<std::string> AddressBook::of(base::NodeId node) const {
  for (const Addresses* book : {&placed_, &of_file_, &of_set_}) {
    const auto found = book->find(node);
    if (found != book->end()) return found->second;
  }
  const auto told = told_.find(node);
  return told == told_.end() ? std::vector<std::string>{} : std::vector{told->second};
}

std::vector<std::string> AddressBook::of_file(base::NodeId node) const {
  const auto found = of_file_.find(node);
  return found == of_file_.end() ? std::vector<std::string>{} : found->second;
}

AddressBook::Addresses AddressBook::all() const {
  Addresses found;
  for (const auto& [node, address] : told_) found[node] = {address};
  for (const Addresses* book : {&of_set_, &of_file_, &placed_}) {
    for (const auto& [node, addresses] : *book) found[node] = addresses;
  }
  return found;
}

}  // namespace lockd
