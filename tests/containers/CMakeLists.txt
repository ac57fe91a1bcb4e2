# Daemons as developers and containers run them. The tests of the image, Compose and Kubernetes are in the long run.
ringlock_pytest(containers_auto_init auto_init_test.py)
ringlock_pytest(containers_dev dev_test.py)
ringlock_pytest(containers_init_container init_container_test.py)
set_tests_properties(containers_init_container PROPERTIES FIXTURES_REQUIRED released)
ringlock_pytest(containers_settings settings_test.py)
