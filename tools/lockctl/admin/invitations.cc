#include "tools/lockctl/admin/invitations.h"

#include <ctime>
#include <filesystem>

#include "base/os/durable_file.h"
#include "liblock/reports/columns.h"
#include "tools/lockctl/admin/join_messages.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

base::Result<void, Failure> Invitations::add(const Invitation& invitation) const {
  if (outstanding().size() == kMax) {
    return refuse(kBusy, "this node has " + std::to_string(kMax) +
                             " outstanding tokens; use them, or run \"lockctl invite --revoke\"");
  }
  const std::string text = line({{"kind", invitation.kind},
                                 {"node", invitation.node},
                                 {"votes", invitation.votes},
                                 {"witness", invitation.witness},
                                 {"agent", invitation.agent},
                                 {"days", invitation.days},
                                 {"agent_nodes", invitation.agent_nodes},
                                 {"token", to_string(invitation.token)}});
  const std::string path = path_of(invitation.token.id);
  if (const int code = write_new(path, base::bytes_of(text), 0600, owner_); code != 0)
    return not_written(path, code);
  return {};
}

std::optional<Invitation> Invitations::find(const std::string& id) const {
  if (!is_token_id(id)) return std::nullopt;
  auto invitation = parse_invitation(read_file(path_of(id)).value_or(""));
  if (!invitation) return std::nullopt;  // The file is missing, or is being written.
  if (invitation->token.expires > std::time(nullptr)) return invitation;
  unlink(path_of(id).c_str());
  return std::nullopt;
}

std::vector<std::string> Invitations::outstanding(std::size_t most) const {
  std::vector<std::string> ids;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder_, error), end;
       !error && entry != end && ids.size() < most; entry.increment(error)) {
    const std::string name = entry->path().filename();
    const std::string id = name.substr(name.rfind('.') + 1);
    if (name.starts_with("invitation.") && find(id)) ids.push_back(id);
  }
  return ids;
}

bool Invitations::consume(const std::string& id) const {
  return find(id) && unlink(path_of(id).c_str()) == 0 && base::sync_folder_of(path_of(id)) == 0;
}

}  // namespace tools::lockctl
