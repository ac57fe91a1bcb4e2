// PostgreSQL's session-level advisory locks, through prepared statements and libpq's asynchronous
// calls. The address is a connection string, and a lock's key is the hash of its name.
#include <postgresql/libpq-fe.h>

#include <cstdint>
#include <string_view>
#include <utility>

#include "tests/bench/lock_load/cycles.h"

namespace tests::lock_load {
namespace {

class PostgresLocks : public Locks {
 public:
  PostgresLocks(load::Loop& loop, const Client& client)
      : loop_(loop), connection_(PQconnectdb(client.address().c_str()), PQfinish) {
    require(PQstatus(connection_.get()) == CONNECTION_OK);
    prepare("lock", "SELECT pg_advisory_lock($1::bigint)");
    prepare("unlock", "SELECT pg_advisory_unlock($1::bigint)");
    loop_.watch(PQsocket(connection_.get()), [this] { read(); });
  }

  ~PostgresLocks() override { loop_.forget(PQsocket(connection_.get())); }

  void acquire(const std::string& name, Done granted) override {
    key_ = std::to_string(static_cast<std::int64_t>(std::hash<std::string>()(name)));
    execute("lock", std::move(granted));
  }

  void release(Done released) override { execute("unlock", std::move(released)); }

 private:
  using Result = std::unique_ptr<PGresult, void (*)(PGresult*)>;

  void require(bool succeeded) const {
    if (!succeeded)
      throw std::runtime_error(std::string("PostgreSQL: ") + PQerrorMessage(connection_.get()));
  }

  void prepare(const char* statement, const char* query) {
    const Result result(PQprepare(connection_.get(), statement, query, 1, nullptr), PQclear);
    require(PQresultStatus(result.get()) == PGRES_COMMAND_OK);
  }

  void execute(const char* statement, Done done) {
    done_ = std::move(done);
    const char* key = key_.c_str();
    require(PQsendQueryPrepared(connection_.get(), statement, 1, &key, nullptr, nullptr, 0) == 1);
  }

  void read() {
    require(PQconsumeInput(connection_.get()) == 1);
    while (done_ && PQisBusy(connection_.get()) == 0) {
      const Result result(PQgetResult(connection_.get()), PQclear);
      if (!result) return std::exchange(done_, nullptr)();
      require(PQresultStatus(result.get()) == PGRES_TUPLES_OK);
      if (std::string_view(PQgetvalue(result.get(), 0, 0)) == "f")
        throw std::runtime_error("PostgreSQL reports that a released lock was not held");
    }
  }

  load::Loop& loop_;
  std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
  std::string key_;
  Done done_;
};

}  // namespace

std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client) {
  return std::make_unique<PostgresLocks>(loop, client);
}

}  // namespace tests::lock_load
