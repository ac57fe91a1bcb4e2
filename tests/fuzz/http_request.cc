// Gives a request to both listeners of lockd-web, as libmicrohttpd would. The input has a line each
// for the method, the path, the host and the two query values, and then the body. The host also
// serves as the value of every other header.
#include "liblock/reports/name.h"
#include "lockd/web/locks/requests.h"
#include "lockd/web/locks/responses.h"
#include "lockd/web/site.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/memory_file.h"

namespace fuzz::http_request {

namespace {

using namespace lockd::web;

namespace protocol = liblock::protocol;

bool is_one_line(const std::string& text) {
  return liblock::reports::is_utf8(text) && text.find('\n') == text.size() - 1;
}

void check_operation(const gateway::HttpOperation& operation) {
  require(operation.lock != base::RequestId{}, "an operation has a number");
  if (!operation.starts_request()) return;
  require(liblock::reports::check_name(operation.resource) &&
              protocol::within(operation.lockspace, protocol::kLockspaceBytesMax),
          "the names of an operation are valid");
}

void check_operation(const gateway::HttpResult& result) {
  require(result.error == protocol::HttpError::invalid &&
              is_one_line(response_to({{}, gateway::Results{{result}}}).line),
          "an invalid operation gets one line of UTF-8");
}

void check_session_call(const gateway::SessionCall& call) {
  if (const auto* open = std::get_if<gateway::OpenSession>(&call)) {
    require(open->label.size() <= protocol::kHttpLabelBytesMax &&
                open->address.size() <= protocol::kHttpAddressBytesMax &&
                liblock::reports::is_readable(open->label + open->address),
            "the label and the address are short and readable");
  } else if (const auto* batch = std::get_if<gateway::Operate>(&call)) {
    require(!batch->operations.empty() && batch->operations.size() <= protocol::kHttpOperationsMax,
            "a batch is within its limits");
    for (const auto& operation : batch->operations)
      std::visit([](const auto& one) { check_operation(one); }, operation);
  }
}

void check_lock_api(const ApiRequest& request) {
  const auto call = parse_request(request);
  if (!call) {
    const ApiResponse& response = call.error();
    require(response.status / 100 == 4, "a bad request is the client's error");
    require(is_one_line(response.line), "an error is one line of UTF-8");
  } else if (const auto* session = std::get_if<gateway::SessionCall>(&*call)) {
    check_session_call(*session);
  } else if (const auto* take = std::get_if<gateway::Take>(&*call)) {
    require(request.method == "POST", "only POST takes a lock");
    require(liblock::reports::check_name(take->lock.resource) &&
                liblock::reports::check_name(take->lock.lockspace),
            "the names are valid");
  }
}

// A client may send its copy of the token file unchanged, with a byte order mark and blanks.
bool is_right_token(std::string text) {
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  const bool unbroken = text.contains("token");
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r'; });
  return unbroken && text == "token";
}

void check_site(const HttpRequest& request) {
  static const MemoryFile no_socket(base::Bytes{});
  static DaemonView view(no_socket.path());
  require(!Site(view, {"", false, {"node1"}}, [] { return ""; }).answer(request).body.empty(),
          "a response has a body");
  require((judge({"token", false, {}}, request) == Verdict::welcome) ==
              is_right_token(std::string(request.authorization)),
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
  request.header = [&](const char*) { return host.substr(0, host.find('\0')); };
  request.last_header = request.header;
  request.peer = [] { return "2001:db8:ffff:ffff:ffff:ffff:ffff:ffff"; };
  check_lock_api(request);
  check_site({path, host, other, false, request.argument, [] { return uid_t{0}; }});
}

}  // namespace fuzz::http_request
