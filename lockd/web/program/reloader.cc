#include "lockd/web/program/reloader.h"

#include <cstdio>
#include <fstream>

namespace lockd::web {

base::Result<std::string, liblock::reports::Failure> read_option_file(const std::string& path) {
  if (path.empty()) return "";
  // The file may be a pipe, whose size is not known in advance.
  constexpr std::streamsize kBytesMax = std::streamsize{1024} * 1024;
  std::ifstream file(path, std::ios::binary);
  std::string text(kBytesMax + 1, '\0');
  const std::streamsize size = file.read(text.data(), kBytesMax + 1).gcount();
  if (size > 0 && size <= kBytesMax) return text.substr(0, static_cast<std::size_t>(size));
  const char* const why = size == 0 ? " cannot be read or is empty"
                                    : " is larger than 1 MiB; check that it is the right file";
  return base::error(liblock::reports::Failure{liblock::reports::kConfig, path + why});
}

base::Result<void, liblock::reports::Failure> Reloader::load_tls() {
  if (tls() == nullptr) return {};
  const auto certificate = read_option_file(paths_.certificate);
  const auto key = read_option_file(paths_.key);
  const auto readers = read_option_file(paths_.reader_authority);
  const auto callers = read_option_file(paths_.caller_authority);
  for (const auto* text : {&certificate, &key, &readers, &callers}) {
    if (!*text) return base::error(text->error());
  }
  const auto credentials = TlsCredentials::parse({*certificate, *key, *readers, *callers});
  if (!credentials) return base::error(credentials.error());
  tls_.set(*credentials);
  return {};
}

void Reloader::reload(LockService* locks) {
  bool has_failed = false;
  const auto report = [&](const char* what, const std::string& error) {
    if (error.empty()) {
      std::fprintf(stderr, "lockd-web: reloaded the %s\n", what);
      return;
    }
    has_failed = true;
    std::fprintf(stderr, "lockd-web: reload failed, keeping the previous %s: %s\n", what,
                 error.c_str());
  };
  if (tls() != nullptr) {
    const auto loaded = load_tls();
    report("certificates", loaded ? "" : loaded.error().message);
  }
  if (locks != nullptr) {
    const auto loaded = locks->load_callers();
    report("callers", loaded ? "" : loaded.error());
  }
  has_failed_ = has_failed;
  ++reloads_;
}

void Reloader::write_metrics(Exposition& out) const {
  out.counter("web_reloads_total", "Attempts of lockd-web to reload its certificates and callers.",
              reloads_);
  out.gauge("web_reload_failed", "Whether the last reload of lockd-web has failed.",
            has_failed_ ? 1 : 0);
  if (const auto credentials = tls_.get())
    out.gauge("web_certificate_expiry_timestamp_seconds",
              "Expiry time of the certificate that lockd-web serves.",
              static_cast<double>(credentials->expiry()));
}

}  // namespace lockd::web
