ringlock_library(evs MUTABLE
  SOURCES
    blame.cc candidates.cc codec.cc commit.cc config.cc core.cc delivery.cc
    explanation.cc flight_recorder.cc flight_text.cc floor.cc frame.cc gather.cc group_message.cc groups.cc
    heartbeat.cc install.cc link_monitor.cc member.cc node.cc node_status.cc operational.cc packet_store.cc
    probation.cc process_groups.cc process_word.cc readmission.cc recovery.cc regroup.cc ring.cc solo.cc
    stall_budget.cc tell.cc token.cc trace.cc windows.cc
  LINKS base)
