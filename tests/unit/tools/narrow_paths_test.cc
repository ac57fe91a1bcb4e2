#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>
#include <string>

#include "liblock/reports/narrow_paths.h"

namespace {

using namespace liblock::reports;

TEST_CASE("narrow paths are found among the counters, and told with what to do") {
  Counters counters = {{"datagrams_received", 7},
                       {"datagram_bytes_lost_to_node_x_by_link_1", 7},
                       {"datagram_bytes_lost_to_node_2_by_link_", 7},
                       {"datagram_bytes_lost_to_node_2_by_link_1x", 7},
                       {"datagram_bytes_that_fit_node_9_by_link_1", 7}};
  CHECK(narrow_paths_of(counters).empty());
  CHECK(in_words(narrow_paths_of(counters)).empty());
  counters.push_back({"datagram_bytes_lost_to_node_2_by_link_1", 1404});
  counters.push_back({"datagram_bytes_lost_from_node_2_by_link_1", 1404});
  counters.push_back({"datagram_bytes_that_fit_node_2_by_link_1", 1184});
  std::vector<NarrowPath> paths = narrow_paths_of(counters);
  REQUIRE(paths.size() == 1);
  paths[0].address = "192.0.2.2:5500";
  CHECK(in_words(paths) ==
        "datagrams of 1404 bytes are being lost between this node and node 2 (192.0.2.2:5500), "
        "although small "
        "ones arrive: set datagram_bytes = 1184 in [network] of lockd.toml on every node, and send "
        "SIGHUP to each lockd");
  CHECK((paths[0].to && paths[0].from));

  counters.push_back({"datagram_bytes_lost_from_node_31_by_link_2", 8904});
  counters.push_back({"datagram_bytes_that_fit_node_31_by_link_2", 0});
  paths = narrow_paths_of(counters);
  REQUIRE(paths.size() == 2);
  CHECK((!paths[1].to && paths[1].from && paths[1].link == 2));
  const std::string text = in_words(paths);
  CHECK(text.find(
            "of 1404 bytes are being lost between this node and node 2 and node 31, although") !=
        std::string::npos);
  CHECK(text.find("check the network") != std::string::npos);
}

TEST_CASE("broken links are found among the counters, and told in words") {
  Counters counters = {{"datagrams_received", 7}};
  CHECK_FALSE(has_two_links(counters));
  counters.push_back({"datagrams_by_both_links", 0});
  CHECK(has_two_links(counters));
  CHECK(in_words(broken_links_of(counters)).empty());
  counters.push_back({"broken_link_of_node_2", 1});
  CHECK(in_words(broken_links_of(counters)) == "link 1 to node 2");
  counters.push_back({"broken_link_of_node_31", 2});
  counters.push_back({"broken_link_of_node_x", 2});
  CHECK(in_words(broken_links_of(counters)) == "link 1 to node 2 and link 2 to node 31");
}

}  // namespace
