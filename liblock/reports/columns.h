// Output formatting. A list is described by an array of columns, each of which defines both its
// text output and its --json output.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/range.h"
#include "base/time.h"

namespace liblock::reports {

using Json = nlohmann::ordered_json;

// The value of one item in one column.
struct Cell {
  std::string text;
  std::optional<Json> json = std::nullopt;  // If empty, the key is omitted.
};

// Columns appear in array order in both outputs. A column whose position differs between text and
// JSON needs two entries.
template <typename Item>
struct Column {
  const char* title;  // Null omits the column from the text output.
  const char* key;    // Null omits the column from the JSON output.
  Cell (*cell)(const Item& item);
  bool (*needed)(const Item& item) = nullptr;  // If set, shown only if an item needs it.
};

// ---- Cells ----

namespace cell {

Cell count(std::uint64_t value);
Cell number(std::uint64_t value);  // In text output, 0 means none.
Cell flag(bool value);
Cell word(std::string_view value);  // A keyword of ours; empty means none.
Cell name(std::string_view bytes);  // Any bytes.
Cell node(base::NodeId node, bool gone);
Cell member(base::NodeId node, bool self, bool through_agent);
Cell optional_name(std::string_view bytes);   // JSON omits an empty one.
Cell known(bool known, std::uint64_t value);  // "-" and null unless `known`.
Cell range(const base::Range& range);         // JSON omits a whole range, and an open end is null.

// Cells for JSON only. only_if() omits the key unless `there` is true.
Cell json(Json value);
Cell only_if(bool there, Json value);

}  // namespace cell

// ---- Text output ----

using Row = std::vector<std::string>;

// Pads each column but the last to its widest cell, and ends each line with a newline. There must
// be at least one row, and all rows must have the same number of cells.
std::string table(const std::vector<Row>& rows);

template <typename Item, std::size_t size>
std::string table(const Column<Item> (&columns)[size], const std::vector<Item>& items) {
  std::vector<Row> rows(items.size() + 1);
  for (const Column<Item>& column : columns) {
    if (column.title == nullptr) continue;
    if (column.needed != nullptr && std::ranges::none_of(items, column.needed)) continue;
    rows[0].emplace_back(column.title);
    for (std::size_t i = 0; i < items.size(); ++i) {
      rows[i + 1].push_back(column.cell(items[i]).text);
    }
  }
  return table(rows);
}

// 0 stands for none.
std::string number(std::uint64_t value);
std::string short_hexadecimal(std::uint64_t value);
std::string ring_text(const base::RingId& ring);  // "16.1"

inline constexpr const char* kStaleNotice =
    "This daemon has no quorum; showing its last known state.\n";

// ---- JSON output ----

template <typename Item, std::size_t size>
Json json_of(const Column<Item> (&columns)[size], const Item& item) {
  Json object = Json::object();
  for (const Column<Item>& column : columns) {
    if (column.key == nullptr) continue;
    if (auto value = column.cell(item).json) object[column.key] = std::move(*value);
  }
  return object;
}

template <typename Item, std::size_t size>
Json json_of(const Column<Item> (&columns)[size], const std::vector<Item>& items) {
  Json list = Json::array();
  for (const Item& item : items) list.push_back(json_of(columns, item));
  return list;
}

// Returns null unless `known`.
Json or_null(bool known, Json value);

// Formats an object as one line, including the newline.
std::string line(const Json& json);

// Returns text unchanged, and escapes other bytes because JSON cannot carry them.
std::string text(std::string_view bytes);

// For random 64-bit values, because many JSON parsers keep only 53 bits of a number.
std::string hexadecimal(std::uint64_t value);

double seconds(base::Duration duration);
Json ring_json(const base::RingId& ring);
Json nodes_json(const std::vector<base::NodeId>& nodes);

}  // namespace liblock::reports
