// Balanced trees that find the entries with a key below one limit and an end above another. They
// know nothing about locks; dlm/range_index.h uses them to find overlapping ranges.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>

#include "dlm/slots.h"

namespace dlm {

// These are B+ trees that share their pools of nodes. The caller keeps each root, which is kNoSlot
// for an empty tree. The shape of a tree differs between replicas, and no result depends on it.
class IntervalTrees {
 public:
  static constexpr std::int64_t kLastRank = std::numeric_limits<std::int64_t>::max();

  // Entries are ordered by these members.
  struct Entry {
    std::uint64_t key = 0;
    std::uint64_t end = 0;
    std::int64_t rank = 0;
    Slot lock = kNoSlot;

    friend bool operator==(const Entry&, const Entry&) = default;
  };

  struct Query {
    std::uint64_t key_below = 0;
    std::uint64_t end_above = 0;
    std::int64_t rank_below = kLastRank;
  };

  void add(Slot& root, const Entry& entry);
  void remove(Slot& root, const Entry& entry);  // The entry must be there.

  // Visits the locks of the matching entries in order. It stops, and returns false, when the
  // visitor returns false. The visitor must not change the trees.
  template <typename Visit>
  bool visit(Slot at, const Query& query, const Visit& visitor) const {
    if (at == kNoSlot) return true;
    if (kind_of(at) == Kind::branch) {
      for (const Child& child : branches_[slot_of(at)].used()) {
        if (child.first.key >= query.key_below) break;
        if (may_match(child, query) && !visit(child.node, query, visitor)) return false;
      }
      return true;
    }
    for (const Entry& entry : entries_of(at)) {
      if (entry.key >= query.key_below) break;
      if (matches(entry, query) && !visitor(entry.lock)) return false;
    }
    return true;
  }

  // If an entry matches, this sets `lock` and `query.rank_below` from the one of the lowest rank.
  void find_lowest(Slot at, Query& query, Slot& lock) const;

  std::size_t memory() const { return singles_.memory() + leaves_.memory() + branches_.memory(); }

 private:
  // Wide nodes keep the number of cache misses low.
  static constexpr std::size_t kWidth = 16;

  // A reference to a node has its kind in the lowest two bits. Most trees never get a second entry,
  // so they begin as a `single` instead of a whole leaf.
  enum class Kind : std::uint8_t { single, leaf, branch };
  static Kind kind_of(Slot node) { return static_cast<Kind>(node & 3); }
  static Slot slot_of(Slot node) { return node >> 2; }
  static Slot refer(Kind kind, Slot slot) { return slot << 2 | static_cast<Slot>(kind); }

  // It describes a subtree, so that a search can skip that without reading it.
  struct Child {
    std::uint64_t highest_end = 0;
    std::int64_t lowest_rank = kLastRank;
    Entry first{};
    Slot node = kNoSlot;

    friend bool operator==(const Child&, const Child&) = default;
  };

  template <typename Item, std::size_t Capacity = kWidth>
  struct Node {
    std::uint32_t size = 0;
    Slot chain = kNoSlot;
    std::array<Item, Capacity> items{};

    std::span<const Item> used() const { return {items.data(), size}; }
  };

  // The callers check the key.
  static bool may_match(const Child& child, const Query& query) {
    return child.highest_end > query.end_above && child.lowest_rank < query.rank_below;
  }
  static bool matches(const Entry& entry, const Query& query) {
    return entry.end > query.end_above && entry.rank < query.rank_below;
  }

  std::span<const Entry> entries_of(Slot at) const {
    return kind_of(at) == Kind::leaf ? leaves_[slot_of(at)].used() : singles_[slot_of(at)].used();
  }

  static std::size_t child_for(const Node<Child>& branch, const Entry& entry);
  Child describe(Slot at) const;
  std::size_t size_of(Slot at) const;

  // These two return the new right neighbour of a node that had to be split, or kNoSlot.
  Slot insert(Slot at, const Entry& entry);
  template <typename Item>
  static Slot insert_item(Slab<Node<Item>>& nodes, Slot at, std::size_t index, const Item& item);

  // It returns whether the node itself has changed.
  bool erase(Slot at, const Entry& entry);
  void refill(Node<Child>& branch, std::size_t index);

  Slab<Node<Entry, 1>> singles_;
  Slab<Node<Entry>> leaves_;
  Slab<Node<Child>> branches_;
};

}  // namespace dlm
