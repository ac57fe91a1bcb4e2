# The packages and the manual, on machines with a real systemd and apt.
set(skip)
if(RINGLOCK_SANITIZE)
  set(skip "--skip-all=packages of this build would need the runtime of its sanitizer")
endif()
foreach(name first_hour packages lockd_unit restart planned_stop jobs procedures corosync_switch released_packages downgrade
    migration since)
  ringlock_pytest(machines_${name} ${name}_test.py -m "not long_run" ${skip} TIMEOUT 1500)
endforeach()
# The longest page runs beside the others.
ringlock_pytest(machines_operating manual_test.py -k "operating and not mistakes" ${skip} TIMEOUT 1500)
ringlock_pytest(machines_manual manual_test.py -k "not operating or mistakes" ${skip} TIMEOUT 1500)
set_tests_properties(machines_released_packages machines_downgrade machines_migration machines_since
  PROPERTIES FIXTURES_REQUIRED released)
