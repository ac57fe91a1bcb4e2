ringlock_library(dlm MUTABLE
  SOURCES
    deadlock.cc grant.cc image_loader.cc image_writer.cc lock.cc names.cc notify.cc rights.cc store.cc store_index.cc
    table.cc views.cc
  LINKS base)
