# The scripts that build Ringlock, and what they install.
set(cluster ${PROJECT_SOURCE_DIR}/tests/cluster)
foreach(name demo_tools install_deps)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/demo_tools_test.py ${name})
endforeach()
add_test(NAME install COMMAND ${Python3_EXECUTABLE} ${cluster}/install_test.py ${PROJECT_BINARY_DIR})
add_test(NAME other_compilers
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/other_compilers_test.py ${CMAKE_CXX_COMPILER})
set_tests_properties(demo_tools install_deps PROPERTIES TIMEOUT 600
  ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1;PYTHONPATH=${cluster}")
