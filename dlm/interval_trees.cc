#include "dlm/interval_trees.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"

namespace dlm {
namespace {

bool precedes(const IntervalTrees::Entry& a, const IntervalTrees::Entry& b) {
  if (a.key != b.key) return a.key < b.key;
  return std::tie(a.end, a.rank, a.lock) < std::tie(b.end, b.rank, b.lock);
}

template <typename Node, typename Item>
void put_item(Node& node, std::size_t index, const Item& item) {
  Item* items = node.items.data();
  std::copy_backward(items + index, items + node.size, items + node.size + 1);
  items[index] = item;
  ++node.size;
}

template <typename Node>
auto take_item(Node& node, std::size_t index) {
  auto* items = node.items.data();
  const auto item = items[index];
  std::copy(items + index + 1, items + node.size, items + index);
  --node.size;
  return item;
}

// Moves items between two neighbours until the left one has `size` of them.
template <typename Node>
void shift_items(Node& left, Node& right, std::size_t size) {
  while (left.size < size) put_item(left, left.size, take_item(right, 0));
  while (left.size > size) put_item(right, 0, take_item(left, left.size - 1));
}

}  // namespace

void IntervalTrees::find_lowest(Slot at, Query& query, Slot& lock) const {
  if (at == kNoSlot) return;
  if (kind_of(at) != Kind::branch) {
    for (const Entry& entry : entries_of(at)) {
      if (entry.key >= query.key_below) break;
      if (!matches(entry, query)) continue;
      query.rank_below = entry.rank;
      lock = entry.lock;
    }
    return;
  }
  std::array<const Child*, kWidth> candidates;
  std::size_t left = 0;
  for (const Child& child : branches_[slot_of(at)].used()) {
    if (child.first.key >= query.key_below) break;
    if (may_match(child, query)) candidates[left++] = &child;
  }
  // The most promising child goes first, because its result usually rules out the others.
  while (left > 0) {
    const Child*& best = *std::ranges::min_element(candidates.data(), candidates.data() + left, {},
                                                   &Child::lowest_rank);
    if (!may_match(*best, query)) return;
    find_lowest(best->node, query, lock);
    best = candidates[--left];
  }
}

std::size_t IntervalTrees::child_for(const Node<Child>& branch, const Entry& entry) {
  std::size_t index = 1;
  while (index < branch.size && !precedes(entry, branch.items[index].first)) ++index;
  return index - 1;
}

IntervalTrees::Child IntervalTrees::describe(Slot at) const {
  Child all{.node = at};
  const auto include = [&](std::uint64_t end, std::int64_t rank) {
    all.highest_end = std::max(all.highest_end, end);
    all.lowest_rank = std::min(all.lowest_rank, rank);
  };
  if (kind_of(at) == Kind::branch) {
    const std::span<const Child> children = branches_[slot_of(at)].used();
    all.first = children.front().first;
    for (const Child& child : children) include(child.highest_end, child.lowest_rank);
  } else {
    all.first = entries_of(at).front();
    for (const Entry& entry : entries_of(at)) include(entry.end, entry.rank);
  }
  return all;
}

std::size_t IntervalTrees::size_of(Slot at) const {
  return kind_of(at) == Kind::branch ? branches_[slot_of(at)].size : entries_of(at).size();
}

// ---- Adding ----

void IntervalTrees::add(Slot& root, const Entry& entry) {
  if (root == kNoSlot) {
    root = refer(Kind::single, singles_.add({.size = 1, .items = {entry}}));
    return;
  }
  if (kind_of(root) == Kind::single) {
    const Entry only = entries_of(root).front();
    singles_.remove(slot_of(root));
    root = refer(Kind::leaf, leaves_.add({.size = 1, .items = {only}}));
  }
  const Slot right = insert(root, entry);
  if (right == kNoSlot) return;
  root =
      refer(Kind::branch, branches_.add({.size = 2, .items = {describe(root), describe(right)}}));
}

Slot IntervalTrees::insert(Slot at, const Entry& entry) {
  if (kind_of(at) == Kind::leaf) {
    const std::span<const Entry> entries = entries_of(at);
    std::size_t index = 0;
    while (index < entries.size() && precedes(entries[index], entry)) ++index;
    return insert_item(leaves_, at, index, entry);
  }
  Node<Child>& branch = branches_[slot_of(at)];
  const std::size_t index = child_for(branch, entry);
  Child& child = branch.items[index];
  if (const Slot right = insert(child.node, entry); right != kNoSlot) {
    child = describe(child.node);
    return insert_item(branches_, at, index + 1, describe(right));
  }
  child.highest_end = std::max(child.highest_end, entry.end);
  child.lowest_rank = std::min(child.lowest_rank, entry.rank);
  if (precedes(entry, child.first)) child.first = entry;
  return kNoSlot;
}

template <typename Item>
Slot IntervalTrees::insert_item(Slab<Node<Item>>& nodes, Slot at, std::size_t index,
                                const Item& item) {
  Node<Item>& node = nodes[slot_of(at)];
  put_item(node, index, item);
  if (node.size < kWidth) return kNoSlot;
  // Ranges are often locked in sequence, so the side that is growing gets more room.
  const Slot right = nodes.add({});
  shift_items(node, nodes[right], std::clamp(index, kWidth / 4, kWidth - kWidth / 4));
  return refer(kind_of(at), right);
}

// ---- Removing ----

void IntervalTrees::remove(Slot& root, const Entry& entry) {
  CHECK(root != kNoSlot);
  if (kind_of(root) == Kind::single) {
    CHECK(entries_of(root).front() == entry);
    return singles_.remove(slot_of(std::exchange(root, kNoSlot)));
  }
  erase(root, entry);
  if (size_of(root) == 0) {
    leaves_.remove(slot_of(std::exchange(root, kNoSlot)));
  } else if (kind_of(root) == Kind::branch && size_of(root) == 1) {
    branches_.remove(slot_of(std::exchange(root, branches_[slot_of(root)].items[0].node)));
  }
}

bool IntervalTrees::erase(Slot at, const Entry& entry) {
  if (kind_of(at) == Kind::leaf) {
    Node<Entry>& leaf = leaves_[slot_of(at)];
    std::size_t index = 0;
    while (index < leaf.size && leaf.items[index].lock != entry.lock) ++index;
    CHECK(index < leaf.size);
    take_item(leaf, index);
    return true;
  }
  Node<Child>& branch = branches_[slot_of(at)];
  const std::size_t index = child_for(branch, entry);
  Child& child = branch.items[index];
  if (!erase(child.node, entry)) return false;
  if (size_of(child.node) < kWidth / 4) {
    refill(branch, index);
    return true;
  }
  const Child before = std::exchange(child, describe(child.node));
  return child != before;
}

// A child that has become too small is merged with a neighbour, or shares its items.
void IntervalTrees::refill(Node<Child>& branch, std::size_t index) {
  const std::size_t first = index == 0 ? 0 : index - 1;
  const Slot left = branch.items[first].node;
  const Slot right = branch.items[first + 1].node;
  const std::size_t total = size_of(left) + size_of(right);
  const bool merges = total <= kWidth - kWidth / 4;
  const auto shift = [&](auto& nodes) {
    shift_items(nodes[slot_of(left)], nodes[slot_of(right)], merges ? total : total / 2);
    if (merges) nodes.remove(slot_of(right));
  };
  kind_of(left) == Kind::leaf ? shift(leaves_) : shift(branches_);
  branch.items[first] = describe(left);
  if (merges) {
    take_item(branch, first + 1);
  } else {
    branch.items[first + 1] = describe(right);
  }
}

}  // namespace dlm
