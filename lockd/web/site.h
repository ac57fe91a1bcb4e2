// Routes requests to the page, the JSON API, the metrics and the health checks.
#pragma once

#include <string_view>

#include "lockd/web/access.h"
#include "lockd/web/daemon_view.h"
#include "lockd/web/http_server.h"

namespace lockd::web {

class Site {
 public:
  // The view must outlive this object.
  Site(DaemonView& view, Access access) : view_(view), access_(std::move(access)) {}

  // Thread-safe.
  HttpResponse answer(const HttpRequest& request) const;

 private:
  std::string why_hidden(const HttpRequest& request) const;
  HttpResponse serve(const HttpRequest& request) const;

  DaemonView& view_;
  Access access_;
};

// Returns an embedded file of the page, or an empty string if no file has this name.
std::string_view file_named(std::string_view name);

}  // namespace lockd::web
