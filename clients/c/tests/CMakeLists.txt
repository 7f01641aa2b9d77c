find_package(PkgConfig REQUIRED)
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# The tests call internal functions by their short names.
add_compile_options("${TICKETING_RENAME_OPTION}")

add_library(peers STATIC peers.c)
target_include_directories(peers PRIVATE ../src)
target_compile_definitions(peers PRIVATE _GNU_SOURCE)
target_link_libraries(peers PUBLIC ticketing PkgConfig::CMOCKA)

foreach(name unit blocking broker burst cancel client_name dev dial events hold latch lease line lookup reasons release wait withdrawal)
  add_executable(test-${name} ${name}.c)
  target_include_directories(test-${name} PRIVATE ../src)
  target_compile_definitions(test-${name} PRIVATE _GNU_SOURCE)
  # The tests use internal functions, which a shared library hides.
  target_link_libraries(test-${name} PRIVATE peers OpenSSL::Crypto OpenSSL::SSL Threads::Threads)
  add_test(NAME ${name} COMMAND test-${name})
endforeach()
target_compile_definitions(test-unit PRIVATE CERTIFICATES="${CMAKE_CURRENT_SOURCE_DIR}/../../../vectors/inputs/certificates")
foreach(name blocking hold lease line wait withdrawal)
  target_sources(test-${name} PRIVATE clocks.c)
  target_link_options(test-${name} PRIVATE -Wl,--wrap=clock_gettime)
endforeach()
target_link_options(test-dev PRIVATE -Wl,--wrap=stat)
target_link_options(test-reasons PRIVATE -Wl,--wrap=connect)
target_link_options(test-blocking PRIVATE -Wl,--wrap=send -Wl,--wrap=write)

add_executable(test-portable-latch latch.c ../src/latch.c)
target_include_directories(test-portable-latch PRIVATE ../src)
target_compile_definitions(test-portable-latch PRIVATE _GNU_SOURCE LATCH_IS_PORTABLE)
target_link_libraries(test-portable-latch PRIVATE peers Threads::Threads)
add_test(NAME portable-latch COMMAND test-portable-latch)

add_executable(test-exit exit.c)
target_link_libraries(test-exit PRIVATE ticketing OpenSSL::Crypto)
add_test(NAME exit COMMAND ticketing-server dev -- $<TARGET_FILE:test-exit>)
add_test(NAME exit-tls COMMAND ticketing-server dev --tls -- $<TARGET_FILE:test-exit>)

# Linking to the target instead of its file would bring in the shared OpenSSL, which is never unloaded.
add_library(plug-in MODULE plug_in.c)
target_include_directories(plug-in PRIVATE ../include)
target_link_libraries(plug-in PRIVATE $<TARGET_FILE:ticketing> -l:libssl.a -l:libcrypto.a)
add_dependencies(plug-in ticketing)
add_executable(test-unload unload.c)
target_include_directories(test-unload PRIVATE ../include)
target_compile_definitions(test-unload PRIVATE PLUG_IN="$<TARGET_FILE:plug-in>")
target_link_libraries(test-unload PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
add_dependencies(test-unload plug-in)
add_test(NAME unload COMMAND ticketing-server dev --tls -- $<TARGET_FILE:test-unload>)

foreach(name url_checker vectors)
  add_executable(test-${name} ${name}.c)
  target_include_directories(test-${name} PRIVATE ../src)
  target_compile_definitions(test-${name} PRIVATE _GNU_SOURCE)
  target_link_libraries(test-${name} PRIVATE ticketing OpenSSL::Crypto)
endforeach()
add_test(NAME urls COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/urls.py
  ${CMAKE_CURRENT_SOURCE_DIR}/../../../vectors/inputs/urls.json $<TARGET_FILE:test-url_checker>)
add_test(NAME vectors COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/vectors.py
  ${CMAKE_CURRENT_SOURCE_DIR}/../../../vectors $<TARGET_FILE:test-vectors>)
add_test(NAME android COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/android.sh)
add_test(NAME names COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/names.sh $<TARGET_FILE:ticketing>)
add_test(NAME consumer COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/consumer.sh ${CMAKE_BINARY_DIR})
set_tests_properties(unit blocking broker burst cancel client_name dev dial events hold latch portable-latch lease line lookup
  reasons release wait withdrawal exit exit-tls unload urls vectors android names consumer PROPERTIES TIMEOUT 120)
# AddressSanitizer trips over the guard zones that a cancelled thread leaves on its stack. This keeps them off the stack.
set_tests_properties(cancel PROPERTIES ENVIRONMENT ASAN_OPTIONS=detect_stack_use_after_return=1)
