#include "tests/model/range_history.h"

#include <algorithm>
#include <functional>
#include <stdexcept>
#include <vector>

#include "base/random.h"
#include "tests/model/range_model.h"
#include "tests/model/table_pair.h"

namespace model {
namespace {

namespace flag = base::lock_flag;

class RangeHistory {
 public:
  explicit RangeHistory(std::uint64_t seed) : random_(seed) {
    const std::uint64_t gap = random_.chance(1, 2) ? 1 : std::uint64_t{1} << 60;
    for (std::uint64_t more = random_.between(2, 14); more > 0; --more) {
      bounds_.push_back(bounds_.back() + random_.between(1, gap));
    }
    bounds_.push_back(dlm::Range::kEnd);
  }

  void step() {
    const std::vector<dlm::LockView>& locks = model_.locks();
    if (table_.has_postponed() && random_.chance(2, 3)) {
      resume();
    } else if (random_.below(2 * locks_aimed_at_) >= locks.size() + locks.size() / 2) {
      random_.chance(1, 6) ? acquire_all() : acquire();
    } else {
      change(dlm::LockView(locks[random_.below(locks.size())]));
    }
    model_.compare(table_);
    if (random_.chance(1, 10)) reload();
  }

  void finish() {
    for (int steps = 0; table_.has_postponed(); ++steps) {
      if (steps == 10'000) throw std::logic_error("the postponed work never ends");
      resume();
    }
    model_.compare(table_);
  }

  const RangeModel& model() const { return model_; }
  const std::string& log() const { return log_; }

 private:
  using Leaves = RangeModel::Leaves;

  static std::string text_of(dlm::Mode mode, const dlm::Range& range) {
    return " " + std::string(to_string(mode)) +
           (range.whole() ? ""
                          : " " + std::to_string(range.start) + ":" + std::to_string(range.end));
  }

  static base::Buffer image_of(const dlm::Table& table) {
    base::Buffer bytes;
    base::ByteWriter out(bytes);
    table.serialize(out);
    return bytes;
  }

  dlm::Effects run(const std::string& what,
                   const std::function<void(dlm::Table&, dlm::Effects&)>& call) {
    dlm::Effects effects;
    dlm::Effects again;
    table_.bound_step(changes_);
    loaded_.bound_step(changes_);
    call(table_, effects);
    call(loaded_, again);
    log_ += what + "\n";
    for (const dlm::Effect& effect : effects) {
      log_ += "    " + std::string(to_string(effect.kind)) + " " + text(effect.lock) +
              text_of(effect.mode, effect.range) + " " + std::string(to_string(effect.status)) +
              "\n";
    }
    if (effects != again || table_.digest() != loaded_.digest() ||
        table_.take_deadlocks() != loaded_.take_deadlocks()) {
      throw std::logic_error("the loaded table behaves differently");
    }
    return effects;
  }

  void reload() {
    const base::Buffer image = image_of(table_.freeze());
    auto loaded = dlm::Table::deserialize(image);
    if (!loaded || loaded->digest() != table_.digest() || image != image_of(loaded_)) {
      throw std::logic_error("the image does not reproduce the table");
    }
    loaded_ = std::move(*loaded);
  }

  void resume() {
    model_.resume(run("continue", [](auto& table, auto& out) { table.continue_postponed(out); }));
  }

  dlm::LockFlags maybe(dlm::LockFlags flags, std::uint64_t percent) {
    return random_.chance(percent, 100) ? flags : 0;
  }

  // The table does not search for the deadlocks of a try, which never waits for long.
  dlm::LockFlags any_flags() {
    const bool cached = table_.count_of(RangeModel::kKeeper) > 0;
    dlm::LockFlags flags = maybe(flag::no_queue | flag::no_deadlock_wait, cached ? 60 : 15);
    if (flags != 0) flags |= maybe(flag::no_queue_notify, 50);
    flags |= maybe(flag::notify, 60);
    flags |= maybe(flag::no_order, 10);
    return flags | maybe(flag::no_deadlock_wait, 5);
  }

  dlm::Mode any_mode() { return static_cast<dlm::Mode>(random_.below(dlm::kModes)); }
  dlm::LockName new_name() {
    return {dlm::SessionId{random_.between(1, 5)}, dlm::RequestId{++requests_}};
  }

  dlm::Range any_range() {
    if (random_.chance(percent_whole_, 100)) return {};
    const std::size_t last = bounds_.size() - 1;
    const std::size_t start = random_.below(last);
    return {bounds_[start],
            bounds_[random_.chance(1, 2) ? start + 1 : random_.between(start + 1, last)]};
  }

  dlm::Acquire any_request() {
    return {.lock = new_name(),
            .on = full_name_of(static_cast<int>(random_.below(resources_))),
            .mode = any_mode(),
            .flags = any_flags(),
            .owner = dlm::Owner{random_.below(owners_ + 1)},
            .range = any_range()};
  }

  static std::string text_of(const dlm::Acquire& request) {
    return " " + text(request.lock) + " " + base::text_of(request.on.resource) +
           text_of(request.mode, request.range) + " " + base::to_text(request.flags) + " owner " +
           std::to_string(base::value(request.owner)) + " slots " + std::to_string(request.slots);
  }

  void acquire() {
    dlm::Acquire request = any_request();
    if (random_.chance(1, 50)) {
      request = {.lock = request.lock, .on = request.on, .retention = flag::gate};
    } else if (request.range.whole() && random_.chance(1, 5)) {
      request.slots = static_cast<std::uint16_t>(random_.between(1, 3));
      request.mode = dlm::Mode::ex;
      request.flags &= flag::for_slots;
    } else if (request.range.whole()) {
      request.flags |= maybe(flag::head_of_queue, 15);
    } else if (request.mode == dlm::Mode::nl && request.flags == 0) {
      request.flags = maybe(flag::expedite, 30);
    }
    model_.acquire({request}, run((request.retention != 0 ? "gate" : "acquire") + text_of(request),
                                  [&](auto& table, auto& out) { table.acquire(request, out); }));
  }

  void acquire_all() {
    std::vector<dlm::Acquire> parts(random_.between(2, 3));
    std::ranges::generate(parts, [&] { return any_request(); });
    dlm::AcquireAll all{parts[0].lock, {}, parts[0].flags & dlm::kForAll, parts[0].owner};
    std::string what = "acquire all";
    for (dlm::Acquire& part : parts) {
      part.lock.session = all.lock.session;
      part.flags = all.flags;
      part.owner = all.owner;
      all.parts.push_back({part.on, part.mode, part.range});
      what += text_of(part);
    }
    model_.acquire(parts, run(what, [&](auto& table, auto& out) { table.acquire(all, out); }));
  }

  void change(const dlm::LockView& lock) {
    const std::string name = text(lock.lock);
    if (lock.lock.session == RangeModel::kKeeper) return recall(lock.lock);
    if (lock.orphan && random_.chance(2, 3)) {
      const dlm::Adopt request{new_name(), lock.lock, maybe(flag::notify, 50)};
      model_.adopt(request, run("adopt " + name,
                                [&](auto& table, auto& out) { table.adopt(request, out); }));
    } else if (lock.orphan || random_.chance(1, 10)) {
      purge(lock.lock.session, !lock.orphan && random_.chance(1, 2));
    } else if (!lock.granted || (lock.waiting && random_.chance(1, 2))) {
      model_.cancel(lock.lock, run("cancel " + name, [&](auto& table, auto& out) {
                      table.cancel(lock.lock, dlm::Status::withdrawn, out);
                    }));
    } else if (!lock.waiting && lock.slots == 0 && random_.chance(1, 2)) {
      convert(lock);
    } else {
      release(lock.lock, static_cast<Leaves>(random_.below(3)));
    }
  }

  void convert(const dlm::LockView& lock) {
    dlm::Convert request{lock.lock, dlm::RequestId{++requests_}, any_mode(), any_flags(), {}};
    if (random_.chance(2, 3)) request.range = any_range();
    const std::string what = "convert " + text(lock.lock) +
                             text_of(request.mode, request.range.value_or(lock.range)) + " " +
                             base::to_text(request.flags);
    model_.convert(request,
                   run(what, [&](auto& table, auto& out) { table.convert(request, out); }));
  }

  static dlm::Retainer retainer(bool retains) {
    return [retains](const dlm::LockView&) {
      return retains ? std::optional(RangeModel::kFailure) : std::nullopt;
    };
  }

  void release(dlm::LockName name, Leaves leaves) {
    dlm::Release request{name, {}, flag::force, {}};
    if (leaves != Leaves::nothing) request.keeper = RangeModel::kKeeper;
    model_.end(name, leaves, run("release " + text(name), [&](auto& table, auto& out) {
                 table.release(request, out, retainer(leaves == Leaves::retained_lock));
               }));
  }

  // It ends one lock of the session.
  void purge(dlm::SessionId session, bool retains) {
    const dlm::LockName name = table_.locks_of(session, 1)[0].lock;
    const dlm::Effects effects = run("purge " + text(name), [&](auto& table, auto& out) {
      table.release_some(session, dlm::Ending::node_gone, 0, out, retainer(retains));
    });
    model_.end(name, retains ? Leaves::retained_lock : Leaves::nothing, effects);
  }

  void recall(dlm::LockName right) {
    if (random_.chance(1, 5)) {
      return model_.strand_rights(
          run("strand", [&](auto& table, auto& out) { table.strand_rights(right.session, out); }));
    }
    model_.end(right, Leaves::nothing, run("publish " + text(right), [&](auto& table, auto& out) {
                 table.publish(right, {}, out);
               }));
  }

  base::Random random_;
  const std::uint64_t resources_ = random_.between(1, 3);
  const std::uint64_t owners_ = random_.below(3);
  const std::uint64_t percent_whole_ = random_.below(50);
  const std::size_t locks_aimed_at_ = random_.between(3, 24);
  const std::size_t changes_ = random_.chance(1, 2) ? random_.between(1, 12) : 512;
  std::vector<std::uint64_t> bounds_ = {0};
  std::uint64_t requests_ = 0;

  dlm::Table table_;
  dlm::Table loaded_;
  RangeModel model_;
  std::string log_;
};

}  // namespace

std::string run_range_history(std::uint64_t seed, std::uint64_t steps,
                              std::map<std::string, std::uint64_t>& seen) {
  RangeHistory history(seed);
  try {
    for (std::uint64_t step = 0; step < steps; ++step) history.step();
    history.finish();
  } catch (const std::logic_error& broken) {
    return history.log() + "  -> " + broken.what() + "\n";
  }
  for (const auto& [what, times] : history.model().seen()) seen["ranges: " + what] += times;
  return {};
}

}  // namespace model
