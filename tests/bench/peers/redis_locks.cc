// A lock in one Redis server, and Redlock over several, as it is published: SET NX PX with a value
// of one's own at all servers at once, held with a majority, and given back by the script that
// deletes it only if the value is still there.
#include <hiredis.h>

#include <array>
#include <deque>
#include <initializer_list>
#include <random>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "tests/bench/lock_load/cycles.h"
#include "tests/bench/peers/stream.h"

namespace tests::lock_load {
namespace {

constexpr std::string_view kRelease =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 "
    "end";

// As it is sent, to one server or to several.
class Command {
 public:
  explicit Command(std::initializer_list<std::string_view> words) {
    constexpr std::size_t kMost = 8;
    std::array<const char*, kMost> texts{};
    std::array<std::size_t, kMost> sizes{};
    int count = 0;
    for (const std::string_view word : words) {
      const auto at = static_cast<std::size_t>(count++);
      texts.at(at) = word.data();
      sizes.at(at) = word.size();
    }
    char* text = nullptr;
    size_ = redisFormatCommandArgv(&text, count, texts.data(), sizes.data());
    text_.reset(text);
    if (size_ < 0) throw std::runtime_error("no memory for a command of Redis");
  }

  const char* text() const { return text_.get(); }
  std::size_t size() const { return static_cast<std::size_t>(size_); }

 private:
  std::unique_ptr<char, void (*)(char*)> text_{nullptr, redisFreeCommand};
  int size_ = 0;
};

// A connection; answers come in the order of the questions.
class Redis {
 public:
  using Answer = std::function<void(const redisReply& reply)>;

  Redis(load::Loop& loop, const std::string& address) : loop_(loop), stream_(address) {
    loop_.watch(stream_.fd(), [this] { read(); });
  }

  ~Redis() { loop_.forget(stream_.fd()); }
  Redis(const Redis&) = delete;
  Redis& operator=(const Redis&) = delete;

  void ask(const Command& command, Answer answer) {
    queue(command, std::move(answer));
    if (!reading_) write();
  }

  // The command is sent in one packet with the next.
  void queue(const Command& command, Answer answer) {
    out_.append(command.text(), command.size());
    awaited_.push_back(std::move(answer));
  }

 private:
  void require(int status) const {
    if (status != REDIS_OK) throw std::runtime_error(std::string("Redis: ") + reader_->errstr);
  }

  // What is asked meanwhile is sent at the end, in one packet.
  void read() {
    reading_ = true;
    const std::string got = stream_.read();
    require(redisReaderFeed(reader_.get(), got.data(), got.size()));
    for (;;) {
      void* next = nullptr;
      require(redisReaderGetReply(reader_.get(), &next));
      if (next == nullptr) break;
      const std::unique_ptr<redisReply, void (*)(void*)> reply(static_cast<redisReply*>(next),
                                                               freeReplyObject);
      if (reply->type == REDIS_REPLY_ERROR)
        throw std::runtime_error(std::string("Redis says: ") + reply->str);
      if (awaited_.empty()) throw std::runtime_error("Redis answers what nobody asked");
      const Answer answer = std::move(awaited_.front());
      awaited_.pop_front();
      answer(*reply);
    }
    reading_ = false;
    write();
  }

  void write() { stream_.write(std::exchange(out_, {})); }

  load::Loop& loop_;
  peers::Stream stream_;
  std::unique_ptr<redisReader, void (*)(redisReader*)> reader_{redisReaderCreate(),
                                                               redisReaderFree};
  std::string out_;
  std::deque<Answer> awaited_;
  bool reading_ = false;
};

class RedisLocks : public Locks {
 public:
  RedisLocks(load::Loop& loop, const Client& client)
      : loop_(loop),
        majority_(client.addresses.size() / 2 + 1),
        number_(client.number),
        retry_(client.retry),
        pipelined_(client.hasty),
        random_(static_cast<std::minstd_rand::result_type>(number_ + 1)) {
    const Command load({"SCRIPT", "LOAD", kRelease});
    std::size_t loaded = 0;
    for (const std::string& address : client.addresses) {
      servers_.push_back(std::make_unique<Redis>(loop, address));
      servers_.back()->ask(load, [&](const redisReply& reply) {
        script_.assign(reply.str, reply.len);
        ++loaded;
      });
    }
    loop.turn_until([&] { return loaded == servers_.size(); }, load::kSessionTime, "SCRIPT LOAD");
  }

  void acquire(const std::string& name, Done granted) override {
    name_ = name;
    done_ = std::move(granted);
    try_it();
  }

  void release(Done released) override {
    if (pipelined_) {
      queue_release();
      return released();
    }
    done_ = std::move(released);
    ++attempt_;
    good_ = bad_ = 0;
    give_back([this, attempt = attempt_](const redisReply& reply) {
      if (attempt != attempt_) return;
      const bool good = reply.integer != 0;
      if (!good && ++bad_ > servers_.size() - majority_)
        throw std::runtime_error("Redis has forgotten a lock");
      if (good && ++good_ == majority_) std::exchange(done_, nullptr)();
    });
  }

 private:
  void try_it() {
    static const std::string time_to_live =
        std::to_string(load::kSessionTime / std::chrono::milliseconds(1));
    ++attempt_;
    good_ = bad_ = 0;
    // Twenty bytes that nobody else has.
    value_ = std::to_string(10'000 + number_) + std::to_string(100'000'000'000'000 + attempt_);
    const Command set({"SET", name_, value_, "NX", "PX", time_to_live});
    for (const auto& server : servers_) {
      server->ask(set, [this, attempt = attempt_](const redisReply& reply) {
        if (attempt == attempt_) on_answer(attempt, reply.type == REDIS_REPLY_STATUS);
      });
    }
  }

  void on_answer(std::uint64_t attempt, bool good) {
    ++(good ? good_ : bad_);
    if (good && good_ == majority_) std::exchange(done_, nullptr)();
    // Whoever had enough may have asked for the next one by now.
    if (attempt != attempt_ || good || bad_ != servers_.size() - majority_ + 1) return;
    if (servers_.size() > 1) give_back([](const redisReply&) {});
    ++attempt_;
    std::uniform_int_distribution<std::int64_t> pause(retry_.least.count(), retry_.most.count());
    loop_.call_at(load::now() + base::Duration(pause(random_)), [this] { try_it(); });
  }

  // No request follows the last release of a run, so that lock may be left to expire.
  void queue_release() {
    const Command call({"EVALSHA", script_, "1", name_, value_});
    for (const auto& server : servers_) {
      server->queue(call, [](const redisReply& reply) {
        if (reply.integer == 0) throw std::runtime_error("Redis has forgotten a lock");
      });
    }
  }

  void give_back(const Redis::Answer& answer) {
    const Command call({"EVALSHA", script_, "1", name_, value_});
    for (const auto& server : servers_) server->ask(call, answer);
  }

  load::Loop& loop_;
  std::vector<std::unique_ptr<Redis>> servers_;
  std::size_t majority_;
  std::string script_;  // As the servers call it.
  std::size_t number_;
  Pause retry_;
  bool pipelined_;
  std::minstd_rand random_;

  std::string name_;
  std::string value_;
  std::uint64_t attempt_ = 0;  // Answers to earlier ones come when nobody listens any more.
  std::size_t good_ = 0;
  std::size_t bad_ = 0;
  Done done_;
};

}  // namespace

std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client) {
  return std::make_unique<RedisLocks>(loop, client);
}

}  // namespace tests::lock_load
