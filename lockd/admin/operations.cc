#include "lockd/admin/operations.h"

#include "base/check.h"
#include "base/fields.h"

namespace lockd {

namespace {

template <typename Message>
std::string encode_fields(const Message& message) {
  base::Buffer bytes;
  base::FieldWriter(bytes, base::Counts::two_bytes)("", message);
  return base::text_of(bytes);
}

template <typename Message>
std::optional<Message> decode_fields(std::string_view bytes) {
  base::FieldReader in(base::bytes_of(bytes), base::Counts::two_bytes);
  Message message;
  in("", message);
  if (!in.finish()) return std::nullopt;
  return message;
}

}  // namespace

std::string encode(const AdminOperation& operation) {
  return encode_fields(operation);
}

std::string encode(const AdminReply& reply) {
  return encode_fields(reply);
}

std::optional<AdminOperation> decode_admin_operation(std::string_view bytes) {
  return decode_fields<AdminOperation>(bytes);
}

std::optional<AdminReply> decode_admin_reply(std::string_view bytes) {
  return decode_fields<AdminReply>(bytes);
}

}  // namespace lockd
