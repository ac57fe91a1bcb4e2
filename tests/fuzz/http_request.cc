// Gives a request to both listeners of lockd-web, as libmicrohttpd would. The input has a line each
// for the method, the path, the host and the two query values, and then the body.
#include "liblock/reports/name.h"
#include "lockd/web/locks/requests.h"
#include "lockd/web/site.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/memory_file.h"

namespace fuzz::http_request {

namespace {

using namespace lockd::web;

void check_lock_api(const ApiRequest& request) {
  const auto call = parse_request(request);
  if (!call) {
    const ApiResponse& response = call.error();
    require(response.status / 100 == 4, "a bad request is the client's error");
    require(liblock::reports::is_utf8(response.line) &&
                response.line.find('\n') == response.line.size() - 1,
            "an error is one line of UTF-8");
  } else if (const auto* take = std::get_if<gateway::Take>(&*call)) {
    require(request.method == "POST", "only POST takes a lock");
    require(liblock::reports::check_name(take->lock.resource) &&
                liblock::reports::check_name(take->lock.lockspace),
            "the names are valid");
  }
}

void check_site(const HttpRequest& request) {
  static const MemoryFile no_socket(base::Bytes{});
  static DaemonView view(no_socket.path());
  require(!Site(view, {"", false, {"node1"}}).answer(request).body.empty(),
          "a response has a body");
  require((judge({"token", false, {}}, request) == Verdict::welcome) ==
              (request.authorization == "token"),
          "only the right token gives access");
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  const std::string method = input.line();
  const std::string path = input.line();
  const std::string host = input.line();
  const std::string name = input.line();
  const std::string other = input.line();
  ApiRequest request;
  request.method = method;
  request.path = path;
  request.body = view_of(input.rest());
  request.argument = [&](std::string_view key) { return key == "name" ? name : other; };
  check_lock_api(request);
  check_site({path, host, other, false, request.argument, [] { return uid_t{0}; }});
}

}  // namespace fuzz::http_request
