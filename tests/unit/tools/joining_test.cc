// Join tokens, and the configuration that a new node gets.
#include <doctest/doctest.h>

#include "tools/lockctl/admin/join_token.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl::joining_test {

TEST_CASE("each wrong or missing character of a join token is noticed") {
  const JoinToken token{"0123abcd", std::string(JoinToken::kSecretDigits, '7'), 1'800'000'000,
                        "[2001:db8::1]:5500"};
  const std::string text = to_string(token);
  CHECK(parse_join_token(" " + text + "\r\n") == token);
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string typo = text;
    typo[at] = text[at] == '0' ? 'x' : '0';
    CHECK_FALSE(parse_join_token(typo));
    CHECK_FALSE(parse_join_token(typo.erase(at, 1)));
    CHECK_FALSE(parse_join_token(text.substr(0, at)));
  }
}

TEST_CASE("a new node gets the current members and the shared settings, in any style of TOML") {
  const std::string file =
      "\xEF\xBB\xBF"
      "cluster = {name = 'ha', uuid = 'AB'}\r\n"
      "node = [{id = 1, addresses = ['127.0.0.1:5500']}]\r\n"
      "network.bind = '192.0.2.1:5500'\r\n"
      "[agents]\r\nlisten = '192.0.2.1:5600'\r\nclients = 77";
  const std::vector<ClusterNode> nodes = {{1, {"192.0.2.1:5500"}, false, 2, "a\"b\\"},
                                          {4, {"192.0.2.4:5500"}, true}};
  const std::string copy = without_machine_settings(with_nodes(file, nodes));
  CHECK(nodes_in(copy) == nodes);
  CHECK(identity_in(copy).uuid == "ab");
  CHECK(agents_in(copy).listen.empty());
  CHECK(copy.find("bind") == std::string::npos);
  CHECK(copy.find("clients = 77") != std::string::npos);
  CHECK(with_nodes(file, *nodes_in(file)) == file);
}

TEST_CASE("a new node listens for agents on all addresses only if the member does") {
  const ClusterNode node{4, {"192.0.2.4:5500"}};
  CHECK(listen_like("0.0.0.0:5601", node) == "0.0.0.0:5601");
  CHECK(listen_like("192.0.2.1:5601", node) == "192.0.2.4:5601");
}

}  // namespace tools::lockctl::joining_test
