ringlock_library(barrier MUTABLE COUNTED
  SOURCES generation.cc image.cc late.cc members.cc outcomes.cc request.cc round.cc table.cc views.cc
  LINKS base)
