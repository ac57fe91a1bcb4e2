# setup.py uses this project to build liblock alone, without the daemon and its dependencies.
cmake_minimum_required(VERSION 4.4)
project(ringlock_wheel LANGUAGES C CXX)
add_subdirectory(../.. ringlock EXCLUDE_FROM_ALL)
