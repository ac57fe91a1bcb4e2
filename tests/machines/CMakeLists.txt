# The packages and the manual, on machines of their own.
set(cluster ${PROJECT_SOURCE_DIR}/tests/cluster)
add_test(NAME package COMMAND ${Python3_EXECUTABLE} ${cluster}/install_test.py upgrade)
foreach(page operating networks agents corosync)
  add_test(NAME manual_${page} COMMAND ${Python3_EXECUTABLE} ${cluster}/operating_test.py ${page})
endforeach()
set_tests_properties(package manual_operating manual_networks manual_agents manual_corosync PROPERTIES SKIP_RETURN_CODE 77
  TIMEOUT 600
  ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
