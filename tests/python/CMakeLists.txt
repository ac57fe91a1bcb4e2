foreach(name blocks decorators features fixture frameworks interruption lifetime once outage storage wheel)
  ringlock_pytest(python_${name} ${name}_test.py)
endforeach()
set_tests_properties(python_once python_storage PROPERTIES FIXTURES_REQUIRED released)
