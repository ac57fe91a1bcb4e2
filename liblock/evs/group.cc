#include <liblock/group.h>

#include <algorithm>
#include <cinttypes>
#include <climits>
#include <compare>
#include <cstdio>
#include <exception>
#include <memory>
#include <utility>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"
#include "liblock/evs/group_dispatcher.h"

struct lock_group {
  lock_group(std::shared_ptr<liblock::MemberDriver> started, const lock_group_options& options)
      : driver(std::move(started)), dispatcher(this, driver, options) {}

  const std::shared_ptr<liblock::MemberDriver> driver;
  liblock::GroupDispatcher dispatcher;
};

namespace {

using liblock::MemberDriver;

// A fixed buffer can also report that memory has run out.
thread_local char group_advice[1024];

int group_failure(int code, const char* advice) {
  std::snprintf(group_advice, sizeof group_advice, "%s", advice);
  return code;
}

int group_failure(const liblock::MemberError& error) {
  return group_failure(error.code, error.advice.c_str());
}

int null_argument() {
  return group_failure(LOCK_ERROR_INVALID, "a required argument is NULL; see liblock/group.h");
}

int group_exception() {
  return group_failure(
      LOCK_ERROR_SYSTEM,
      "the process is out of memory, or a C callback has thrown an exception; close the member");
}

// The handle is a member, a writer or a reader.
template <typename Handle, typename Call>
int with_driver(Handle* handle, Call call) {
  if (handle == nullptr) return null_argument();
  if (handle->driver->forked()) {
    return group_failure(LOCK_ERROR_FORKED,
                         "this member belongs to the parent process; close it, and enter the group "
                         "again in the child");
  }
  try {
    return call(*handle->driver);
  } catch (const std::exception&) {
    return group_exception();
  }
}

// A stream stays broken after an error, so a program that ignores one cannot complete the state.
template <typename Stream, typename Call>
int with_stream(Stream* stream, Call call) {
  const int result = with_driver(stream, [&](MemberDriver& driver) {
    return stream->has_failed
               ? group_failure(liblock::member_error(liblock::group::Error::transfer_ended))
               : call(driver);
  });
  if (result < 0 && stream != nullptr) stream->has_failed = true;
  return result;
}

base::MemberId internal_id(const lock_group_member_id& id) {
  return {{base::NodeId{id.node}, base::Incarnation{id.incarnation}}, id.number};
}

base::ViewId internal_id(const lock_group_view_id& id) {
  const lock_evs_ring& ring = id.configuration;
  return {{ring.sequence, base::NodeId{ring.representative}, ring.nonce}, id.number, id.retry};
}

template <typename Id>
int compare_ids(const Id* a, const Id* b) {
  if (a == nullptr || b == nullptr) return (a != nullptr) - (b != nullptr);
  const auto order = internal_id(*a) <=> internal_id(*b);
  return std::is_gt(order) - std::is_lt(order);
}

// Programs use this text as a key, so it has the whole incarnation.
std::string id_text(const lock_group_member_id& id) {
  char text[LOCK_GROUP_ID_TEXT_BYTES];
  std::snprintf(text, sizeof text, "%" PRIu32 ":%016" PRIx64 "/%" PRIu64, id.node, id.incarnation,
                id.number);
  return text;
}

std::string id_text(const lock_group_view_id& id) {
  const std::string retry = id.retry == 0 ? "" : '+' + std::to_string(id.retry);
  return base::to_string(internal_id(id).configuration) + '/' + std::to_string(id.number) + retry;
}

template <typename Id>
size_t format_id(const Id* id, char* text, size_t size) {
  try {
    return liblock::copy_text(id == nullptr ? "" : id_text(*id), text, size);
  } catch (const std::exception&) {
    return liblock::copy_text("", text, size);
  }
}

int enter_as_member(const char* name, const lock_group_options& given, lock_group** group) {
  if ((given.save == nullptr) != (given.load == nullptr))
    return group_failure(LOCK_ERROR_INVALID, "supply both a save and a load function, or neither");
  liblock::MemberOptions options;
  options.group = name;
  options.name = given.name;
  options.socket_path = given.socket_path;
  options.command = given.command;
  if (given.answer_timeout_ms != 0)
    options.answer_timeout = std::chrono::milliseconds(given.answer_timeout_ms);
  if (given.transfer_timeout_ms != 0)
    options.config.timeout = std::chrono::milliseconds(given.transfer_timeout_ms);
  options.config.has_state = given.save != nullptr;
  options.config.has_rank = given.rank != nullptr;
  options.config.rejoins = given.rejoin != 0;
  options.config.is_stored = given.stored != 0;
  if (given.give_up_after_ms != 0)
    options.config.give_up_after = std::chrono::milliseconds(given.give_up_after_ms);
  auto driver = MemberDriver::start(std::move(options));
  if (!driver) return group_failure(driver.error());
  if (const auto self = (*driver)->self(MemberDriver::kForever); !self)
    return group_failure(self.error());
  *group = new lock_group(std::move(*driver), given);
  return 0;
}

}  // namespace

extern "C" {

int lock_group_enter(const char* name, const lock_group_options* options, lock_group** group) {
  if (group == nullptr) return null_argument();
  *group = nullptr;
  const auto given = liblock::read_sized<lock_group_options>(options);
  if (options != nullptr && !given)
    return group_failure(LOCK_ERROR_INVALID, "set options.size to sizeof(lock_group_options)");
  try {
    return enter_as_member(name, given.value_or(lock_group_options{}), group);
  } catch (const std::exception&) {
    return group_exception();
  }
}

int lock_group_leave(lock_group* group, int timeout_ms) {
  return with_driver(group, [&](MemberDriver& driver) {
    group->dispatcher.abandon_own_save();
    const auto left = driver.leave(liblock::timeout_of(timeout_ms));
    return left ? 0 : group_failure(left.error());
  });
}

void lock_group_close(lock_group* group) {
  if (group == nullptr) return;
  group->driver->close();
  // A child would block while destroying a condition variable on which the parent was waiting.
  if (!group->driver->forked()) delete group;
}

int lock_group_fd(lock_group* group) {
  return with_driver(group, [](MemberDriver& driver) {
    const auto fd = driver.poll_fd();
    return fd ? *fd : group_failure(fd.error());
  });
}

int lock_group_dispatch(lock_group* group, unsigned max, int timeout_ms) {
  return with_driver(group, [&](MemberDriver&) {
    const auto count = group->dispatcher.dispatch(max, liblock::timeout_of(timeout_ms));
    return count ? *count : group_failure(count.error());
  });
}

int lock_group_send(lock_group* group, const lock_group_member_id* to, lock_evs_guarantee guarantee,
                    const void* data, size_t data_len, uint64_t* number) {
  return with_driver(group, [&](MemberDriver& driver) {
    if (data == nullptr && data_len > 0) return null_argument();
    if (liblock::number_of(guarantee) > LOCK_EVS_SAFE)
      return group_failure(LOCK_ERROR_INVALID, "the guarantee is unknown; use AGREED or SAFE");
    const auto sent =
        driver.send({static_cast<const std::byte*>(data), data_len}, guarantee == LOCK_EVS_SAFE,
                    to == nullptr ? std::nullopt : std::optional(internal_id(*to)));
    if (!sent) return group_failure(sent.error());
    if (number != nullptr) *number = *sent;
    return 0;
  });
}

int lock_group_self(lock_group* group, lock_group_member_id* self) {
  return with_driver(group, [&](MemberDriver& driver) {
    if (self == nullptr) return null_argument();
    *self = liblock::public_member_id(driver.self(MemberDriver::kNoWait).value());
    return 0;
  });
}

int lock_group_buffered_bytes(lock_group* group, size_t* bytes) {
  return with_driver(group, [&](MemberDriver& driver) {
    if (bytes == nullptr) return null_argument();
    *bytes = driver.buffered_bytes();
    return 0;
  });
}

int lock_group_write(lock_group_writer* writer, const void* data, size_t data_len) {
  return with_stream(writer, [&](MemberDriver& driver) {
    if (data == nullptr && data_len > 0) return null_argument();
    if (writer->use == lock_group_writer::Use::replaced)
      return group_failure(LOCK_ERROR_INVALID, "this writer has been replaced; use the kept one");
    base::Bytes rest(static_cast<const std::byte*>(data), data_len);
    while (!rest.empty()) {
      const auto written = driver.write_state(writer->task, rest, MemberDriver::kForever);
      if (!written) return group_failure(written.error());
      rest = rest.subspan(*written);
    }
    return 0;
  });
}

int lock_group_keep_writer(lock_group_writer* writer, lock_group_writer** kept) {
  return with_stream(writer, [&](MemberDriver&) {
    if (kept == nullptr) return null_argument();
    if (writer->use != lock_group_writer::Use::in_callback)
      return group_failure(LOCK_ERROR_INVALID, "a writer can be kept only once");
    *kept = new lock_group_writer{writer->driver, writer->task, lock_group_writer::Use::kept};
    writer->use = lock_group_writer::Use::replaced;
    return 0;
  });
}

int lock_group_finish_writer(lock_group_writer* kept, int result) {
  if (kept != nullptr && kept->use != lock_group_writer::Use::kept)
    return group_failure(LOCK_ERROR_INVALID,
                         "this writer is not a kept one; return from save instead");
  const std::unique_ptr<lock_group_writer> owned(kept);
  return with_driver(kept, [&](MemberDriver& driver) {
    driver.finish_save(kept->task, result == 0 && !kept->has_failed);
    return 0;
  });
}

int lock_group_read(lock_group_reader* reader, void* buffer, size_t size) {
  return with_stream(reader, [&](MemberDriver& driver) {
    if (buffer == nullptr || size == 0)
      return group_failure(LOCK_ERROR_INVALID, "the buffer must have room for at least one byte");
    const std::span room(static_cast<std::byte*>(buffer), std::min<size_t>(size, INT_MAX));
    const auto count = driver.read_state(reader->task, room, MemberDriver::kForever);
    return count ? static_cast<int>(*count) : group_failure(count.error());
  });
}

int lock_group_member_id_compare(const lock_group_member_id* a, const lock_group_member_id* b) {
  return compare_ids(a, b);
}

int lock_group_view_id_compare(const lock_group_view_id* a, const lock_group_view_id* b) {
  return compare_ids(a, b);
}

size_t lock_group_member_id_text(const lock_group_member_id* id, char* text, size_t size) {
  return format_id(id, text, size);
}

size_t lock_group_view_id_text(const lock_group_view_id* id, char* text, size_t size) {
  return format_id(id, text, size);
}

size_t lock_group_advice(char* text, size_t size) {
  if (text == nullptr || size == 0) return 0;
  return std::min(static_cast<size_t>(std::snprintf(text, size, "%s", group_advice)), size - 1);
}

}  // extern "C"
