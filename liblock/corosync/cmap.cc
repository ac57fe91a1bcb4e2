// The functions of libcmap. They check their arguments, and call liblock/corosync/cmap_handle.h.
#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "liblock/corosync/cmap_handle.h"

namespace corosync {
namespace {

constexpr std::size_t kKeyBytesMin = 3;
constexpr std::size_t kKeyBytesMax = protocol::kKeyNameBytesMax;

cs_error_t check(const char* key) {
  if (key == nullptr) return CS_ERR_INVALID_PARAM;
  return std::strlen(key) > kKeyBytesMax ? CS_ERR_NAME_TOO_LONG : CS_OK;
}

cs_error_t check_new(const char* key) {
  if (key == nullptr) return CS_ERR_INVALID_PARAM;
  const std::string_view name = key;
  const bool plain = std::all_of(name.begin(), name.end(), [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("._-/:").contains(c);
  });
  return plain && name.size() >= kKeyBytesMin && name.size() <= kKeyBytesMax ? CS_OK
                                                                             : CS_ERR_NAME_TOO_LONG;
}

// Gives the value to `take`.
template <typename Take>
cs_error_t look_up(std::uint64_t handle, const char* key, Take take) {
  if (const cs_error_t error = check(key); error != CS_OK) return error;
  return with<Cmap>(handle, [&](Cmap& cmap) -> cs_error_t {
    const auto keys = cmap.keys();
    if (!keys) return keys.error();
    const auto found = keys->find(key);
    return found == keys->end() ? CS_ERR_NOT_EXIST : take(found->second);
  });
}

template <typename Number>
cs_error_t get_number(std::uint64_t handle, const char* key, Number* result, ValueType type) {
  return look_up(handle, key, [&](const Value& value) {
    if (value.type != type || result == nullptr) return CS_ERR_INVALID_PARAM;
    std::memcpy(result, value.bytes.data(), sizeof *result);
    return CS_OK;
  });
}

}  // namespace

extern "C" {

cs_error_t cmap_initialize(std::uint64_t* handle) {
  return initialize<Cmap>(handle, nullptr, false);
}
cs_error_t cmap_initialize_map(std::uint64_t* handle, int map) {
  return map == 0 || map == 1 ? initialize<Cmap>(handle, nullptr, map == 1) : CS_ERR_NOT_EXIST;
}
cs_error_t cmap_finalize(std::uint64_t handle) {
  return finalize<Cmap>(handle);
}
cs_error_t cmap_fd_get(std::uint64_t handle, int* fd) {
  return get_fd<Cmap>(handle, fd);
}
cs_error_t cmap_context_get(std::uint64_t handle, const void** context) {
  return get_context<Cmap>(handle, context);
}
cs_error_t cmap_context_set(std::uint64_t handle, const void* context) {
  return set_context<Cmap>(handle, context);
}
cs_error_t cmap_dispatch(std::uint64_t handle, cs_dispatch_flags_t how) {
  return dispatch<Cmap>(handle, how);
}

// `size` is the room at `bytes`, and then what the value has.
cs_error_t cmap_get(std::uint64_t handle, const char* key, void* bytes, std::size_t* size,
                    int* type) {
  if (bytes != nullptr && size == nullptr) return CS_ERR_INVALID_PARAM;
  return look_up(handle, key, [&](const Value& value) {
    if (bytes != nullptr && *size < value.bytes.size()) return CS_ERR_INVALID_PARAM;
    if (bytes != nullptr) std::memcpy(bytes, value.bytes.data(), value.bytes.size());
    if (size != nullptr) *size = value.bytes.size();
    if (type != nullptr) *type = value.type;
    return CS_OK;
  });
}

cs_error_t cmap_get_int8(std::uint64_t handle, const char* key, std::int8_t* result) {
  return get_number(handle, key, result, kInt8);
}
cs_error_t cmap_get_uint8(std::uint64_t handle, const char* key, std::uint8_t* result) {
  return get_number(handle, key, result, kUint8);
}
cs_error_t cmap_get_int16(std::uint64_t handle, const char* key, std::int16_t* result) {
  return get_number(handle, key, result, kInt16);
}
cs_error_t cmap_get_uint16(std::uint64_t handle, const char* key, std::uint16_t* result) {
  return get_number(handle, key, result, kUint16);
}
cs_error_t cmap_get_int32(std::uint64_t handle, const char* key, std::int32_t* result) {
  return get_number(handle, key, result, kInt32);
}
cs_error_t cmap_get_uint32(std::uint64_t handle, const char* key, std::uint32_t* result) {
  return get_number(handle, key, result, kUint32);
}
cs_error_t cmap_get_int64(std::uint64_t handle, const char* key, std::int64_t* result) {
  return get_number(handle, key, result, kInt64);
}
cs_error_t cmap_get_uint64(std::uint64_t handle, const char* key, std::uint64_t* result) {
  return get_number(handle, key, result, kUint64);
}
cs_error_t cmap_get_float(std::uint64_t handle, const char* key, float* result) {
  return get_number(handle, key, result, kFloat);
}
cs_error_t cmap_get_double(std::uint64_t handle, const char* key, double* result) {
  return get_number(handle, key, result, kDouble);
}

// The program frees it.
cs_error_t cmap_get_string(std::uint64_t handle, const char* key, char** result) {
  return look_up(handle, key, [&](const Value& value) {
    if (value.type != kString || result == nullptr) return CS_ERR_INVALID_PARAM;
    *result = ::strdup(value.bytes.c_str());
    return *result == nullptr ? CS_ERR_NO_MEMORY : CS_OK;
  });
}

cs_error_t cmap_iter_init(std::uint64_t handle, const char* prefix, std::uint64_t* iteration) {
  if (iteration == nullptr) return CS_ERR_INVALID_PARAM;
  const std::string begin = prefix == nullptr ? "" : prefix;
  if (begin.size() > kKeyBytesMax) return CS_ERR_NAME_TOO_LONG;
  return with<Cmap>(handle, [&](Cmap& cmap) {
    auto keys = cmap.keys();
    if (!keys) return keys.error();
    std::erase_if(*keys, [&](const auto& key) { return !key.first.starts_with(begin); });
    return cmap.begin(std::move(*keys), *iteration);
  });
}
cs_error_t cmap_iter_next(std::uint64_t handle, std::uint64_t iteration, char* key,
                          std::size_t* size, int* type) {
  if (key == nullptr) return CS_ERR_INVALID_PARAM;
  return with<Cmap>(handle, [&](Cmap& cmap) { return cmap.next(iteration, key, size, type); });
}
cs_error_t cmap_iter_finalize(std::uint64_t handle, std::uint64_t iteration) {
  return with<Cmap>(handle, [&](Cmap& cmap) { return cmap.end(iteration); });
}

// A text counts up to its zero, or to its size.
cs_error_t cmap_set(std::uint64_t handle, const char* key, const void* value, std::size_t size,
                    int type) {
  if (value == nullptr) return CS_ERR_INVALID_PARAM;
  if (const cs_error_t error = check_new(key); error != CS_OK) return error;
  return with<Cmap>(handle, [&](Cmap& cmap) {
    const auto* bytes = static_cast<const char*>(value);
    if (type != kString) return cmap.write(key, type, {bytes, size});
    return cmap.write(key, type, std::string(bytes, ::strnlen(bytes, size)) + '\0');
  });
}
cs_error_t cmap_set_int8(std::uint64_t handle, const char* key, std::int8_t value) {
  return cmap_set(handle, key, &value, sizeof value, kInt8);
}
cs_error_t cmap_set_uint8(std::uint64_t handle, const char* key, std::uint8_t value) {
  return cmap_set(handle, key, &value, sizeof value, kUint8);
}
cs_error_t cmap_set_int16(std::uint64_t handle, const char* key, std::int16_t value) {
  return cmap_set(handle, key, &value, sizeof value, kInt16);
}
cs_error_t cmap_set_uint16(std::uint64_t handle, const char* key, std::uint16_t value) {
  return cmap_set(handle, key, &value, sizeof value, kUint16);
}
cs_error_t cmap_set_int32(std::uint64_t handle, const char* key, std::int32_t value) {
  return cmap_set(handle, key, &value, sizeof value, kInt32);
}
cs_error_t cmap_set_uint32(std::uint64_t handle, const char* key, std::uint32_t value) {
  return cmap_set(handle, key, &value, sizeof value, kUint32);
}
cs_error_t cmap_set_int64(std::uint64_t handle, const char* key, std::int64_t value) {
  return cmap_set(handle, key, &value, sizeof value, kInt64);
}
cs_error_t cmap_set_uint64(std::uint64_t handle, const char* key, std::uint64_t value) {
  return cmap_set(handle, key, &value, sizeof value, kUint64);
}
cs_error_t cmap_set_float(std::uint64_t handle, const char* key, float value) {
  return cmap_set(handle, key, &value, sizeof value, kFloat);
}
cs_error_t cmap_set_double(std::uint64_t handle, const char* key, double value) {
  return cmap_set(handle, key, &value, sizeof value, kDouble);
}
cs_error_t cmap_set_string(std::uint64_t handle, const char* key, const char* value) {
  if (value == nullptr) return CS_ERR_INVALID_PARAM;
  return cmap_set(handle, key, value, std::strlen(value), kString);
}
cs_error_t cmap_delete(std::uint64_t handle, const char* key) {
  if (const cs_error_t error = check(key); error != CS_OK) return error;
  return with<Cmap>(handle, [&](Cmap& cmap) { return cmap.remove(key); });
}

// The daemon does not know the types of values, so it could not do these two atomically.
cs_error_t cmap_inc(std::uint64_t handle, const char*) {
  return not_supported<Cmap>(handle);
}
cs_error_t cmap_dec(std::uint64_t handle, const char*) {
  return not_supported<Cmap>(handle);
}

// An absent key counts as the empty prefix.
cs_error_t cmap_track_add(std::uint64_t handle, const char* key, std::int32_t flags,
                          CmapNotify* notify, void* context, std::uint64_t* tracker) {
  if (notify == nullptr || tracker == nullptr) return CS_ERR_INVALID_PARAM;
  if (key != nullptr && std::strlen(key) > kKeyBytesMax) return CS_ERR_NAME_TOO_LONG;
  return with<Cmap>(handle, [&](Cmap& cmap) {
    return cmap.add_tracker({key == nullptr ? "" : key, flags, notify, context}, *tracker);
  });
}
cs_error_t cmap_track_delete(std::uint64_t handle, std::uint64_t tracker) {
  return with<Cmap>(handle, [&](Cmap& cmap) { return cmap.remove_tracker(tracker); });
}

}  // extern "C"

}  // namespace corosync
