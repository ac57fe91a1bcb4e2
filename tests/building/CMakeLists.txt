# The scripts that build Ringlock, what they need, and what they install.
ringlock_pytest(c_page c_page_test.py
  ENVIRONMENT CC=${CMAKE_C_COMPILER} CXX=${CMAKE_CXX_COMPILER} RINGLOCK_SANITIZE=${RINGLOCK_SANITIZE})
ringlock_pytest(debian_tools debian_tools_test.py)
ringlock_pytest(demo_tools demo_tools_test.py)
ringlock_pytest(dependencies dependencies_test.py)
ringlock_pytest(fips fips_test.py)
ringlock_pytest(install install_test.py)
ringlock_pytest(install_deps install_deps_test.py)
ringlock_pytest(other_compilers other_compilers_test.py ENVIRONMENT CXX=${CMAKE_CXX_COMPILER})
ringlock_pytest(toolchain toolchain_test.py -m "not long")
