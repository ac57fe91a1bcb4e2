#include "tools/lockctl/ask/reports.h"

#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "liblock/reports/showing.h"
#include "liblock/reports/value.h"

namespace tools::lockctl {

std::string text_of(const MembersChanged& changed) {
  if (!changed.done) return "possible: " + printable(changed.text) + "\n";
  return "done: version " + std::to_string(changed.version) + ". " + printable(changed.text) + "\n";
}

std::string text_of(const KeyListing& listing) {
  std::string out;
  for (const std::uint16_t id : listing.ids) {
    out += "key " + std::to_string(id) + (id == listing.in_use ? ", in use here\n" : "\n");
  }
  return out;
}

std::string text_of_held(const KeeperAnswer& held) {
  std::string text = std::to_string(held.token) + "\n";
  if (held.value) text += format_value(*held.value) + "\n";
  return text;
}

// Its keys stand in the order of the alphabet.
std::string json_of(const RunReport& report) {
  nlohmann::json told = {{"name", text(report.name)},
                         {"token", report.token},
                         {"exit_code", report.exit_code},
                         {"lost", report.lost},
                         {"waited_seconds", seconds(report.waited)},
                         {"held_seconds", seconds(report.held)}};
  if (!report.still_running.empty()) told["still_running"] = report.still_running;
  if (report.timed_out) told["timed_out"] = true;
  if (!report.revocation.empty()) told["revocation"] = text(report.revocation);
  return line(told);
}

std::string json_of(const MembersChanged& changed) {
  return line({{"done", changed.done},
               {"members_version", changed.version},
               {"text", text(changed.text)},
               {"changed", changed.changed}});
}

std::string json_of(const KeyListing& listing) {
  Json json = {{"key_file", text(listing.file)}, {"keys", listing.ids}, {"in_use", listing.in_use}};
  if (listing.changed) json["changed"] = *listing.changed;
  return line(json);
}

std::string json_of_held(const std::string& name, const KeeperAnswer& held) {
  return line({{"name", text(name)},
               {"token", held.token},
               {"mode", to_string(held.mode)},
               {"valid_seconds", seconds(held.valid)},
               {"value", value_json(held.value)},
               {"value_invalid", held.value_invalid}});
}

std::string json_of_key_file(const std::string& file) {
  return line({{"key_file", text(file)}});
}

}  // namespace tools::lockctl
