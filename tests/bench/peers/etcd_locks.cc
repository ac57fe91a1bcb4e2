// etcd's locks by gRPC: one lease a client, and on it either a key that is put if it is not there
// and deleted, or the lock service of the server, whose clients wait in a queue.
#include <etcd.pb.h>

#include <stdexcept>
#include <utility>

#include "tests/bench/lock_load/cycles.h"
#include "tests/bench/peers/grpc.h"

namespace tests::lock_load {
namespace {

namespace etcd = peers::etcd;

class EtcdLocks : public Locks {
 public:
  EtcdLocks(load::Loop& loop, const Client& client)
      : contended_(client.contended),
        runs_jobs_(client.runs_jobs),
        server_(loop, client.address()) {
    etcd::LeaseGrantRequest request;
    request.set_ttl(load::kSessionTime / std::chrono::seconds(1));
    call<etcd::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request,
                                   [this](const auto& response) { lease_ = response.id(); });
    loop.turn_until([this] { return lease_ != 0; }, load::kSessionTime, "LeaseGrant");
  }

  void acquire(const std::string& name, Done granted) override {
    if (contended_) return wait_for(name, std::move(granted));
    key_ = name;
    etcd::TxnRequest request;
    etcd::Compare& compare = *request.add_compare();
    compare.set_target(etcd::Compare::CREATE);
    compare.set_key(name);
    compare.set_create_revision(0);
    etcd::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(name);
    put.set_lease(lease_);
    call<etcd::TxnResponse>("/etcdserverpb.KV/Txn", request,
                            [done = std::move(granted)](const auto& response) {
                              if (!response.succeeded())
                                throw std::runtime_error("a key was there that nobody else puts");
                              done();
                            });
  }

  void release(Done released) override {
    if (runs_jobs_) return released();  // The key ends with its lease.
    etcd::KeyRequest request;
    request.set_key(key_);
    call<etcd::Nothing>(contended_ ? "/v3lockpb.Lock/Unlock" : "/etcdserverpb.KV/DeleteRange",
                        request, [done = std::move(released)](const auto&) { done(); });
  }

 private:
  void wait_for(const std::string& name, Done granted) {
    etcd::LockRequest request;
    request.set_name(name);
    request.set_lease(lease_);
    call<etcd::LockResponse>("/v3lockpb.Lock/Lock", request,
                             [this, done = std::move(granted)](const auto& response) {
                               key_ = response.key();
                               done();
                             });
  }

  template <typename Response, typename Request, typename Answer>
  void call(const char* method, const Request& request, Answer answer) {
    server_.call(method, request.SerializeAsString(),
                 [method, answer = std::move(answer)](std::string_view message) {
                   Response response;
                   if (!response.ParseFromArray(message.data(), static_cast<int>(message.size())))
                     throw std::runtime_error(std::string("etcd's answer is damaged: ") + method);
                   answer(response);
                 });
  }

  bool contended_;
  bool runs_jobs_;
  std::int64_t lease_ = 0;
  std::string key_;  // Of the lock that is held.
  peers::Grpc server_;
};

}  // namespace

std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client) {
  return std::make_unique<EtcdLocks>(loop, client);
}

}  // namespace tests::lock_load
