#include "liblock/reports/columns.h"

#include <chrono>
#include <cstdio>
#include <utility>

#include "liblock/reports/name.h"
#include "liblock/reports/range.h"

namespace liblock::reports {
namespace cell {

Cell count(std::uint64_t value) {
  return {std::to_string(value), value};
}

Cell number(std::uint64_t value) {
  return {reports::number(value), value};
}

Cell flag(bool value) {
  return {value ? "yes" : "no", value};
}

Cell word(std::string_view value) {
  return {value.empty() ? "-" : std::string(value), value};
}

Cell name(std::string_view bytes) {
  return {printable(bytes), reports::text(bytes)};
}

Cell node(base::NodeId node, bool gone) {
  return {reports::number(value(node)) + (gone ? " (gone)" : ""), value(node)};
}

Cell member(base::NodeId node, bool self, bool through_agent) {
  const char* mark = through_agent ? " (agent's node)" : " (this one)";
  return {std::to_string(value(node)) + (self ? mark : ""), value(node)};
}

Cell optional_name(std::string_view bytes) {
  return bytes.empty() ? Cell{"-"} : name(bytes);
}

Cell known(bool known, std::uint64_t value) {
  return {known ? std::to_string(value) : "-", or_null(known, value)};
}

Cell range(const base::Range& range) {
  if (range.whole()) return {"-"};
  return {format_range(range), Json{{"start", range.start},
                                    {"end", or_null(range.end != base::Range::kEnd, range.end)}}};
}

Cell json(Json value) {
  return {"", std::move(value)};
}

Cell only_if(bool there, Json value) {
  return there ? json(std::move(value)) : Cell{};
}

}  // namespace cell

std::string table(const std::vector<Row>& rows) {
  const Row::size_type columns = rows.front().size();
  std::vector<std::size_t> widths(columns, 0);
  for (const Row& row : rows) {
    for (Row::size_type i = 0; i < columns; ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (const Row& row : rows) {
    for (Row::size_type i = 0; i < columns; ++i) {
      out += row[i];
      if (i + 1 < columns) out.append(widths[i] - row[i].size() + 2, ' ');
    }
    while (out.back() == ' ') out.pop_back();
    out += '\n';
  }
  return out;
}

std::string number(std::uint64_t value) {
  return value == 0 ? "-" : std::to_string(value);
}

std::string short_hexadecimal(std::uint64_t value) {
  char out[17];
  std::snprintf(out, sizeof out, "%llx", static_cast<unsigned long long>(value));
  return out;
}

std::string ring_text(const base::RingId& ring) {
  return std::to_string(ring.sequence) + "." + std::to_string(value(ring.representative));
}

Json or_null(bool known, Json value) {
  return known ? std::move(value) : Json();
}

std::string line(const Json& json) {
  return json.dump() + "\n";
}

std::string text(std::string_view bytes) {
  return is_readable(bytes) ? std::string(bytes) : printable(bytes);
}

std::string hexadecimal(std::uint64_t value) {
  char out[17];
  std::snprintf(out, sizeof out, "%016llx", static_cast<unsigned long long>(value));
  return out;
}

double seconds(base::Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

Json ring_json(const base::RingId& ring) {
  return {{"sequence", ring.sequence},
          {"representative", value(ring.representative)},
          {"nonce", hexadecimal(ring.nonce)}};
}

Json nodes_json(const std::vector<base::NodeId>& nodes) {
  Json list = Json::array();
  for (const base::NodeId node : nodes) list.push_back(value(node));
  return list;
}

}  // namespace liblock::reports
