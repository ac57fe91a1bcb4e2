#include "tools/lockctl/ask/evs_text.h"

#include <liblock/group.h>

#include <array>
#include <span>
#include <string_view>
#include <vector>

#include "liblock/reports/columns.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

using Processors = std::span<const lock_evs_processor>;

base::RingId ring_of(const lock_evs_ring& ring) {
  return {ring.sequence, base::NodeId{ring.representative}, ring.nonce};
}

std::string nodes_text(Processors processors) {
  std::string out;
  for (const lock_evs_processor& one : processors) out += " " + std::to_string(one.node);
  return out;
}

Json processor(const lock_evs_processor& processor) {
  return {{"node", processor.node}, {"incarnation", hexadecimal(processor.incarnation)}};
}

Json processors(Processors processors) {
  Json list = Json::array();
  for (const lock_evs_processor& one : processors) list.push_back(processor(one));
  return list;
}

const char* kind_of(const lock_evs_configuration& configuration) {
  return configuration.transitional != 0 ? "transitional" : "regular";
}

// Without the zeros at the end.
std::string name_of_key(const void* key) {
  std::string name(static_cast<const char*>(key), sizeof(lock_evs_group));
  name.resize(name.find_last_not_of('\0') + 1);
  return name;
}

std::vector<std::string> groups_of(const lock_evs_delivery& message) {
  std::vector<std::string> names;
  for (const lock_evs_group& group : std::span(message.groups, message.groups_len)) {
    names.push_back(name_of_key(group.key));
  }
  return names;
}

using Processes = std::span<const lock_evs_process>;

std::string processes_text(Processes processes) {
  std::string out;
  for (const lock_evs_process& one : processes) {
    out += (out.empty() ? " " : ", ") + printable(one.name) + " " + std::to_string(one.pid) +
           " on node " + std::to_string(one.node.node);
  }
  return out;
}

Json processes_json(Processes processes) {
  Json list = Json::array();
  for (const lock_evs_process& one : processes) {
    Json process_json = processor(one.node);
    process_json["pid"] = one.pid;
    process_json["name"] = text(one.name);
    list.push_back(std::move(process_json));
  }
  return list;
}

const char* word_of(lock_evs_cause cause) {
  switch (cause) {
    case LOCK_EVS_ENTERED:
      return "entered";
    case LOCK_EVS_LEFT:
      return "left";
    case LOCK_EVS_NODE_LOST:
      return "node lost";
    case LOCK_EVS_NODE_CAME:
      return "node came";
    case LOCK_EVS_ENDED:
      break;
  }
  return "ended";
}

// The name in full, if the programs have told one.
std::string group_of(const ToldProcess& process) {
  return process.title.empty() ? name_of_key(process.place.group.bytes.data()) : process.title;
}

std::string member_id_of(const ToldProcess& process) {
  const auto& [node, incarnation] = process.place.node;
  const lock_group_member_id id{base::value(node), base::value(incarnation), process.place.number};
  std::array<char, LOCK_GROUP_ID_TEXT_BYTES> written{};
  lock_group_member_id_text(&id, written.data(), written.size());
  return written.data();
}

std::string_view bytes_of(const lock_evs_delivery& message) {
  return {static_cast<const char*>(message.message), message.message_len};
}

}  // namespace

std::string text_of(const lock_evs_delivery& message) {
  std::string groups;
  for (const std::string& group : groups_of(message)) groups += " " + printable(group);
  return "message " + std::to_string(message.sequence) + "." + std::to_string(message.index) +
         " from node " + std::to_string(message.sender.node) + " to" + groups + ", " +
         kGuarantees[message.guarantee] + ": " + printable_message(bytes_of(message)) + "\n";
}

std::string text_of(const lock_evs_configuration& configuration) {
  std::string out = std::string(kind_of(configuration)) + " " +
                    ring_text(ring_of(configuration.ring)) + ": nodes" +
                    nodes_text({configuration.members, configuration.members_len});
  const std::string left = nodes_text({configuration.left, configuration.left_len});
  const std::string joined = nodes_text({configuration.joined, configuration.joined_len});
  if (!left.empty()) out += ", left" + left;
  if (!joined.empty()) out += ", joined" + joined;
  return out + "\n";
}

std::string text_of(const lock_evs_view& view) {
  const Processes changed = view.left_len > 0 ? Processes(view.left, view.left_len)
                                              : Processes(view.joined, view.joined_len);
  return "view of " + printable(name_of_key(view.group.key)) + ":" +
         processes_text({view.members, view.members_len}) + "; " + word_of(view.cause) + ":" +
         processes_text(changed) + "\n";
}

std::string json_of(const lock_evs_view& view) {
  return line({{"type", "view"},
               {"group", text(name_of_key(view.group.key))},
               {"ring", ring_json(ring_of(view.ring))},
               {"cause", word_of(view.cause)},
               {"members", processes_json({view.members, view.members_len})},
               {"left", processes_json({view.left, view.left_len})},
               {"joined", processes_json({view.joined, view.joined_len})}});
}

std::string json_of(const lock_evs_delivery& message) {
  Json groups = Json::array();
  for (const std::string& group : groups_of(message)) groups.push_back(text(group));
  return line({{"type", "message"},
               {"sender", processor(message.sender)},
               {"ring", ring_json(ring_of(message.ring))},
               {"sequence", message.sequence},
               {"index", message.index},
               {"guarantee", kGuarantees[message.guarantee]},
               {"groups", groups},
               {"message", text(bytes_of(message))},
               {"escaped", !is_readable(bytes_of(message))}});
}

std::string json_of(const lock_evs_configuration& configuration) {
  return line({{"type", "configuration"},
               {"kind", kind_of(configuration)},
               {"ring", ring_json(ring_of(configuration.ring))},
               {"members", processors({configuration.members, configuration.members_len})},
               {"left", processors({configuration.left, configuration.left_len})},
               {"joined", processors({configuration.joined, configuration.joined_len})}});
}

std::string members_text(const lock_evs_processor& self, const lock_evs_configuration& current,
                         const protocol::Names& names, bool through_agent) {
  std::vector<Row> rows = {{"NODE", "INCARNATION", names.names.empty() ? "" : "NAME"}};
  for (const lock_evs_processor& one : Processors(current.members, current.members_len)) {
    const bool is_self = one.incarnation == self.incarnation && one.node == self.node;
    rows.push_back({cell::member(base::NodeId{one.node}, is_self, through_agent).text,
                    short_hexadecimal(one.incarnation),
                    printable(name_in(names, base::NodeId{one.node}))});
  }
  return "ring " + ring_text(ring_of(current.ring)) + "\n" + table(rows);
}

std::string members_json(const lock_evs_processor& self, const lock_evs_configuration& current) {
  return line({{"self", processor(self)},
               {"kind", kind_of(current)},
               {"ring", ring_json(ring_of(current.ring))},
               {"members", processors({current.members, current.members_len})}});
}

std::string groups_text(const std::vector<ToldProcess>& processes,
                        const std::vector<std::string>& joined, const protocol::Names& names) {
  std::vector<Row> rows = {
      {"GROUP", "NODE", "PID", "PROGRAM", "MEMBER", names.names.empty() ? "" : "NODE NAME"}};
  for (const ToldProcess& one : processes) {
    rows.push_back({printable(group_of(one)), std::to_string(base::value(one.place.node.node)),
                    std::to_string(one.place.pid), printable(one.name), member_id_of(one),
                    printable(name_in(names, one.place.node.node))});
  }
  std::string out = processes.empty() ? "No program has entered a group.\n" : table(rows);
  if (joined.empty()) return out;
  out += "Programs of this node also listen to:";
  for (const std::string& group : joined) out += " " + printable(group);
  return out + "\n";
}

std::string groups_json(const std::vector<ToldProcess>& processes,
                        const std::vector<std::string>& joined) {
  Json list = Json::array();
  for (const ToldProcess& one : processes) {
    Json process_json =
        processor({base::value(one.place.node.node), base::value(one.place.node.incarnation)});
    process_json["group"] = text(group_of(one));
    process_json["pid"] = one.place.pid;
    process_json["name"] = text(one.name);
    if (one.place.number != 0) {
      process_json["member"] = member_id_of(one);
      process_json["number"] = one.place.number;
    }
    list.push_back(std::move(process_json));
  }
  Json groups = Json::array();
  for (const std::string& group : joined) groups.push_back(text(group));
  return line({{"processes", list}, {"joined_here", groups}});
}

}  // namespace tools::lockctl
