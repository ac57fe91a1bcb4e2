// Reads and writes the daemon's files, and reads the metadata that distinguishes one from a copy.
#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "lockd/record/set_record.h"

namespace lockd {

struct FileContent {
  base::Buffer bytes;
  FileMark mark;
};

// The birth time is 0 if the file system does not report one, or a sandbox forbids statx().
FileMark mark_of(int fd);

// An update of the kernel can make birth times appear on all nodes at once, so only what is known
// on both sides is compared [safety rule 41].
bool is_same_file(const FileMark& recorded, const FileMark& found);

// Fails with errno. A file that is missing, or is a directory, has no bytes. Any other failure says
// nothing about what the file holds, so the caller must not take it for a damaged record.
base::Result<FileContent, int> read_content(const std::string& path,
                                            std::size_t bytes_max = kSetRecordFileBytes);

// Returns an errno, or 0 once the bytes are durable.
int write_and_sync(int fd, std::size_t offset, base::Bytes bytes);

std::string read_failure(const std::string& path, int error);

int sync_folder(const std::string& path);

// Whether the file's directory is in a memory file system, which is no part of a disk snapshot.
bool is_in_memory(const std::string& path);

}  // namespace lockd
