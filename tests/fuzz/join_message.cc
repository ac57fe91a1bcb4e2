// Parses the input as each message of the join protocol, and as a stored invitation.
#include "liblock/reports/name.h"
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/admin/join_messages.h"

namespace fuzz::join_message {

namespace {

using namespace tools::lockctl;

// lockctl catches only this exception.
void tolerate_malformed(const auto& read) try {
  read();
} catch (const liblock::reports::Json::exception&) {
  return;
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  const std::string text = base::text_of(bytes_of(data, size));
  if (const auto invitation = parse_invitation(text))
    require(invitation->kind <= Invitation::Kind::agent, "an invitation has a known kind");
  const auto message = parse_join_message(text);
  if (!message) return;
  tolerate_malformed([&] {
    const auto refusal = read_join_refusal(*message);
    require(
        !refusal || (refusal->exit_code != 0 && liblock::reports::is_readable(refusal->message)),
        "a refusal is a failure that is safe to print");
  });
  tolerate_malformed([&] { read_join_offer(*message); });
  tolerate_malformed([&] { read_agent_files(*message); });
  tolerate_malformed([&] { read_node_files(*message); });
  for (const auto kind : {Invitation::Kind::node, Invitation::Kind::agent})
    tolerate_malformed([&] { read_join_request(*message, kind); });
}

}  // namespace fuzz::join_message
