// Routes requests to the page, the JSON API, the metrics and the health checks.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "lockd/web/access.h"
#include "lockd/web/daemon_view.h"
#include "lockd/web/http_server.h"

namespace lockd::web {

class Site {
 public:
  using OwnMetrics = std::function<std::string()>;

  // The view must outlive this object. /metrics adds `own_metrics` to those of the daemon.
  Site(DaemonView& view, Access access, OwnMetrics own_metrics)
      : view_(view), access_(std::move(access)), own_metrics_(std::move(own_metrics)) {}

  // Thread-safe.
  HttpResponse answer(const HttpRequest& request) const;

 private:
  std::string why_hidden(const HttpRequest& request) const;
  HttpResponse serve(const HttpRequest& request) const;

  DaemonView& view_;
  Access access_;
  OwnMetrics own_metrics_;
};

// Returns an embedded file of the page, or an empty string if no file has this name.
std::string_view file_named(std::string_view name);

}  // namespace lockd::web
