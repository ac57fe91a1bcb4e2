ringlock_library(dlm MUTABLE COUNTED
  SOURCES
    absent_waiters.cc deadlock.cc grant.cc image_loader.cc image_writer.cc interval_trees.cc listing.cc lock.cc names.cc notify.cc range_index.cc
    range_scan.cc rights.cc store.cc store_index.cc store_ranges.cc table.cc views.cc
  LINKS base)
