// Result carries a value or the reason why there is none.
#pragma once

#include <expected>

namespace base {

template <typename T, typename E>
using Result = std::expected<T, E>;

template <typename E>
std::unexpected<E> error(E e) {
  return std::unexpected<E>(static_cast<E&&>(e));
}

}  // namespace base
