# The queries and reports that lockctl and lockd-web share. This library is not installed.
ringlock_library(liblock_reports
  SOURCES
    blocking.cc
    cold_start.cc
    columns.cc
    deadlocks.cc
    directory.cc
    duration.cc
    failure.cc
    happenings.cc
    health.cc
    lists.cc
    members.cc
    name.cc
    narrow_paths.cc
    query.cc
    range.cc
    retention.cc
    retention_queries.cc
    rules.cc
    showing.cc
    status.cc
    value.cc
    waiting_features.cc
    watch_json.cc
    watching.cc
  LINKS base liblock_static)
