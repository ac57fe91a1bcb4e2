#include "liblock/reports/narrow_paths.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

using Place = std::pair<std::uint32_t, std::uint32_t>;  // Node and link.

// What "BEGIN_node_2_by_link_1" is about.
std::optional<Place> place_of(std::string_view name, std::string_view begin) {
  const auto skip = [&](std::string_view words) {
    const bool there = name.starts_with(words);
    if (there) name.remove_prefix(words.size());
    return there;
  };
  const auto number = [&](std::uint32_t& value) {
    const char* const end = std::from_chars(name.data(), name.data() + name.size(), value).ptr;
    const bool there = end != name.data();
    name.remove_prefix(static_cast<std::size_t>(end - name.data()));
    return there;
  };
  Place place;
  const bool right = skip(begin) && skip("_node_") && number(place.first) && skip("_by_link_") &&
                     number(place.second) && name.empty();
  return right ? std::optional(place) : std::nullopt;
}

std::string name_of(const NarrowPath& path) {
  const std::string node = "node " + std::to_string(path.node);
  return path.address.empty() ? node : node + " (" + printable(path.address) + ")";
}

}  // namespace

bool has_two_links(const Counters& counters) {
  return std::ranges::any_of(
      counters, [](const auto& counter) { return counter.name == "datagrams_by_both_links"; });
}

std::vector<BrokenLink> broken_links_of(const Counters& counters) {
  constexpr std::string_view kOfNode = "broken_link_of_node_";
  std::vector<BrokenLink> links;
  for (const auto& [name, value] : counters) {
    if (!name.starts_with(kOfNode)) continue;
    BrokenLink link{0, static_cast<std::uint32_t>(value)};
    const char* end = name.data() + name.size();
    if (std::from_chars(name.data() + kOfNode.size(), end, link.node).ptr == end) {
      links.push_back(link);
    }
  }
  return links;
}

std::string in_words(const std::vector<BrokenLink>& links) {
  std::string text;
  for (std::size_t i = 0; i < links.size(); ++i) {
    text += i == 0 ? "" : i + 1 == links.size() ? " and " : ", ";
    text += "link " + std::to_string(links[i].link) + " to node " + std::to_string(links[i].node);
  }
  return text;
}

Json links_json(const std::vector<BrokenLink>& links) {
  Json list = Json::array();
  for (const BrokenLink& link : links) list.push_back({{"node", link.node}, {"link", link.link}});
  return list;
}

std::vector<NarrowPath> narrow_paths_of(const Counters& counters) {
  std::map<Place, NarrowPath> found;
  for (const auto& [name, value] : counters) {
    const auto bytes = static_cast<std::uint32_t>(value);
    if (const auto to = place_of(name, "datagram_bytes_lost_to")) {
      found[*to].to = true;
      found[*to].lost = bytes;
    } else if (const auto from = place_of(name, "datagram_bytes_lost_from")) {
      found[*from].from = true;
      found[*from].lost = bytes;
    } else if (const auto fit = place_of(name, "datagram_bytes_that_fit")) {
      found[*fit].fits = bytes;
    }
  }
  std::vector<NarrowPath> paths;
  for (auto& [place, path] : found) {
    std::tie(path.node, path.link) = place;
    if (path.lost != 0) paths.push_back(path);
  }
  return paths;
}

// One value for all of them: nodes may have different ones, but what one sends others send again.
std::string in_words(const std::vector<NarrowPath>& paths) {
  if (paths.empty()) return "";
  std::string nodes;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    nodes += (i == 0 ? "" : i + 1 == paths.size() ? " and " : ", ") + name_of(paths[i]);
  }
  const std::uint32_t lost = std::ranges::min(paths, {}, &NarrowPath::lost).lost;
  const std::uint32_t fits = std::ranges::min(paths, {}, &NarrowPath::fits).fits;
  const std::string text = "datagrams of " + std::to_string(lost) +
                           " bytes are being lost between this node and " + nodes +
                           ", although small ones arrive: ";
  if (fits == 0)
    return text +
           "check the network, because even the smallest datagram_bytes setting is too large for "
           "it";
  return text + "set datagram_bytes = " + std::to_string(fits) +
         " in [network] of lockd.toml on every node, and send SIGHUP to each lockd";
}

Json paths_json(const std::vector<NarrowPath>& paths) {
  Json list = Json::array();
  for (const NarrowPath& path : paths) {
    list.push_back({{"node", path.node},
                    {"link", path.link},
                    {"address", text(path.address)},
                    {"to", path.to},
                    {"from", path.from},
                    {"datagram_bytes_lost", path.lost},
                    {"datagram_bytes_that_fit", or_null(path.fits != 0, path.fits)}});
  }
  return list;
}

}  // namespace liblock::reports
