// Routes requests to the page, the JSON API, the metrics and the health checks.
#pragma once

#include <string_view>

#include "tools/web/access.h"
#include "tools/web/daemon_view.h"
#include "tools/web/http_server.h"

namespace tools::web {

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

}  // namespace tools::web
