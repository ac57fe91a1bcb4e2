#include "lockd/admin/inspection.h"

#include "base/check.h"
#include "base/fields.h"

namespace lockd {

namespace {

void cut_to(auto& sequence, std::size_t size_max) {
  if (sequence.size() > size_max) sequence.resize(size_max);
}

std::string write_inspection_message(const auto& message) {
  base::Buffer bytes;
  base::FieldWriter(bytes, base::Counts::two_bytes)("", message);
  return base::text_of(bytes);
}

template <typename Message>
std::optional<Message> read_inspection_message(std::string_view bytes) {
  base::FieldReader in(base::bytes_of(bytes), base::Counts::two_bytes);
  Message message;
  in("", message);
  if (!in.finish()) return std::nullopt;
  return message;
}

}  // namespace

std::string encode(const InspectionRequest& request) {
  return write_inspection_message(request);
}

std::string encode(Inspection inspection) {
  cut_to(inspection.obstacles, Inspection::kObstaclesMax);
  for (StartObstacle& obstacle : inspection.obstacles) {
    cut_to(obstacle.text, StartObstacle::kTextBytesMax);
    if (obstacle.path.size() > StartObstacle::kPathBytesMax) obstacle.path.clear();
  }
  cut_to(inspection.pending_keys, StartObstacle::kTextBytesMax);
  for (SharedSetting& setting : inspection.settings)
    cut_to(setting.value, SharedSetting::kBytesMax);
  for (SystemAccount& account : inspection.accounts)
    cut_to(account.name, SystemAccount::kNameBytesMax);
  cut_to(inspection.counters, Inspection::kCountersMax);
  cut_to(inspection.links, liblock::protocol::kMembersMax);
  return write_inspection_message(inspection);
}

std::optional<InspectionRequest> decode_inspection_request(std::string_view bytes) {
  return read_inspection_message<InspectionRequest>(bytes);
}

std::optional<Inspection> decode_inspection(std::string_view bytes) {
  return read_inspection_message<Inspection>(bytes);
}

}  // namespace lockd
