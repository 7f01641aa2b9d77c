cmake_minimum_required(VERSION 4.4)
project(ticketing-cpp VERSION 0.5.0 LANGUAGES C CXX DESCRIPTION "C++23 client for the Ticketing lock server")

option(TICKETING_CPP_TESTS "Build tests and the conformance driver" OFF)
set(TICKETING_SANITIZE "" CACHE STRING "Sanitizers, for example address,undefined or thread")

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
# An enclosing project makes these choices itself.
if(CMAKE_SOURCE_DIR STREQUAL PROJECT_SOURCE_DIR)
  option(BUILD_SHARED_LIBS "Build a shared library" OFF)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
endif()
if(TICKETING_SANITIZE)
  add_compile_options(-fsanitize=${TICKETING_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${TICKETING_SANITIZE})
endif()

# The C library comes from the enclosing project, from the folder beside this one, or from an installation.
if(TARGET ticketing::ticketing)
elseif(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/../c/CMakeLists.txt)
  add_subdirectory(../c c)
else()
  find_package(ticketing ${PROJECT_VERSION} REQUIRED)
endif()

add_library(ticketing-cpp INTERFACE)
add_library(ticketing::cpp ALIAS ticketing-cpp)
set_target_properties(ticketing-cpp PROPERTIES EXPORT_NAME cpp)
target_compile_features(ticketing-cpp INTERFACE cxx_std_23)
target_include_directories(ticketing-cpp INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(ticketing-cpp INTERFACE ticketing::ticketing)

install(TARGETS ticketing-cpp EXPORT ticketing-cpp)
install(FILES include/ticketing/testing.hpp include/ticketing/ticketing.hpp DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/ticketing)
install(EXPORT ticketing-cpp NAMESPACE ticketing:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/ticketing-cpp)
configure_package_config_file(cmake/ticketing-cpp-config.cmake.in ticketing-cpp-config.cmake
  INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/ticketing-cpp)
write_basic_package_version_file(ticketing-cpp-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES
  ${CMAKE_CURRENT_BINARY_DIR}/ticketing-cpp-config.cmake ${CMAKE_CURRENT_BINARY_DIR}/ticketing-cpp-config-version.cmake
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/ticketing-cpp)

if(TICKETING_CPP_TESTS)
  set(CPP_WARNINGS -Wall -Wextra -Wconversion -Wshadow -Wnon-virtual-dtor -Werror)
  add_executable(cpp-driver driver/driver.cpp)
  target_link_libraries(cpp-driver PRIVATE ticketing-cpp)
  target_compile_options(cpp-driver PRIVATE ${CPP_WARNINGS})
  find_package(GTest REQUIRED)
  add_executable(cpp-tests tests/broker_test.cpp tests/cancel_test.cpp tests/dev_test.cpp)
  target_link_libraries(cpp-tests PRIVATE ticketing-cpp GTest::gtest_main)
  target_compile_options(cpp-tests PRIVATE ${CPP_WARNINGS})
  target_compile_definitions(cpp-tests PRIVATE VECTORS="${CMAKE_CURRENT_SOURCE_DIR}/../../vectors")
  enable_testing()
  add_test(NAME broker COMMAND cpp-tests)
  add_test(NAME consumer COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tests/consumer.sh ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(broker consumer PROPERTIES TIMEOUT 300)
  # AddressSanitizer trips over the guard zones that a cancelled thread leaves on its stack. This keeps them off the stack.
  set_tests_properties(broker PROPERTIES ENVIRONMENT ASAN_OPTIONS=detect_stack_use_after_return=1)
endif()
