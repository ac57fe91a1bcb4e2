// `lockctl failures` and its subcommands (concepts/retained-locks.md). All of them need a quorum.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "liblock/reports/query.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class FailureCommands {
 public:
  // An empty lockspace selects all.
  FailureCommands(Query& query, const FailuresOptions& options, std::string lockspace,
                  std::string socket)
      : query_(query),
        options_(options),
        lockspace_(std::move(lockspace)),
        socket_(std::move(socket)) {}

  base::Result<FailureList, Failure> list() const;
  base::Result<FailureDetails, Failure> show() const;
  AdminResult ticket() const;
  AdminResult confirm() const;
  AdminResult fenced() const;
  AdminResult recovered() const;

 private:
  using Step = base::Result<void, Failure>;

  base::Result<ShownFailure, Failure> find() const;
  Failure unknown() const;
  Step submit(const std::function<int(lock_client*)>& statement) const;
  Step recover(const ShownFailure& failure, liblock::operations::Recover::Step step) const;
  void add_outlook(AdminReport& report, const std::vector<ShownFailure>& affected) const;

  Query& query_;
  const FailuresOptions& options_;
  std::string lockspace_;
  std::string socket_;
};

}  // namespace tools::lockctl
