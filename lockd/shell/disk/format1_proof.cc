#include "lockd/shell/disk/format1_proof.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <system_error>

#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {

namespace {

using liblock::Descriptor;

// What `record.id` contains if it is this file, and no copy of it.
base::Buffer proof_of(const StoreId& store, const FileMark& file) {
  constexpr std::uint32_t kMagic = 0x494b4c52;  // "RLKI"
  base::Buffer proof;
  base::ByteWriter out(proof);
  out.u32(kMagic);
  out.u64(file.inode);
  out.u64(file.born);
  for (const std::uint8_t byte : store) out.u8(byte);
  return proof;
}

}  // namespace

base::Result<bool, std::string> proves(const std::string& path, const StoreId& store) {
  const auto content = read_content(path);
  if (content) return content->mark.born != 0 && content->bytes == proof_of(store, content->mark);
  // The daemon makes neither a link nor a file that it may not read.
  if (content.error() == ELOOP || content.error() == EACCES) return false;
  return base::error(read_failure(path, content.error()));
}

bool write_proof(const std::string& folder, const std::string& path, const StoreId& store) {
  unlink(path.c_str());
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return false;
  const base::Buffer proof = proof_of(store, mark_of(file.get()));
  return pwrite(file.get(), proof.data(), proof.size(), 0) == std::ssize(proof) &&
         fdatasync(file.get()) == 0 && sync_folder(folder) == 0;
}

}  // namespace lockd
