ringlock_library(evs MUTABLE
  SOURCES
    health.cc candidates.cc codec.cc commit.cc config.cc core.cc deliveries.cc
    explanation.cc flight_recorder.cc flight_text.cc fast/sequencer.cc frame.cc gather.cc group_message.cc groups.cc
    heartbeat.cc install.cc link_monitor.cc member.cc node.cc node_status.cc operational.cc packet_store.cc
    probation.cc process_groups.cc process_word.cc readmission.cc recovery.cc regroup.cc ring.cc fast/token_retention.cc
    stall_budget.cc reporter.cc token_handler.cc trace.cc windows.cc
  LINKS base)
