// Result carries a value or the reason why there is none, for the headers that are installed. They
// must compile as C++20, which lacks the std::expected behind base::Result. This class has the same
// accessors, and the same layout in every version of the language.
#pragma once

#include <optional>
#include <type_traits>
#include <utility>

namespace evs {

template <typename T, typename E>
class Result {
  struct Nothing {};
  using Value = std::conditional_t<std::is_void_v<T>, Nothing, T>;

 public:
  Result() : value_(std::in_place) {}
  Result(Value value) : value_(std::move(value)) {}

  // Takes what base::error() returns.
  template <template <typename> class Unexpected>
  Result(Unexpected<E> failure) : error_(std::move(failure).error()) {}

  bool has_value() const { return value_.has_value(); }
  explicit operator bool() const { return has_value(); }

  // These throw std::bad_optional_access after a failure.
  Value& value() & { return value_.value(); }
  const Value& value() const& { return value_.value(); }
  Value&& value() && { return std::move(value()); }
  Value& operator*() & { return value(); }
  const Value& operator*() const& { return value(); }
  Value&& operator*() && { return std::move(value()); }
  Value* operator->() { return &value(); }
  const Value* operator->() const { return &value(); }

  // This throws std::bad_optional_access after a success.
  const E& error() const { return error_.value(); }

 private:
  std::optional<Value> value_;
  std::optional<E> error_;
};

}  // namespace evs
