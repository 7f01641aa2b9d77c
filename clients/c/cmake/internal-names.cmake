# A static library can't hide its internal functions, and a program or another library may have its own `file_read` or
# `tls_handshake`. So this file generates a header that adds the prefix `ticketing_internal_` to each function that a
# source file's header declares. It sets TICKETING_RENAME_OPTION to the compiler option that includes the new header.
#
# A declaration is only found if its return type and name are on one line. tests/names.sh reports any that are missed.

get_target_property(headers ticketing SOURCES)
list(TRANSFORM headers REPLACE "[.]c$" ".h")

set(TICKETING_RENAMES "")
foreach(header IN LISTS headers)
  if(NOT EXISTS "${PROJECT_SOURCE_DIR}/${header}")
    continue()
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${header}")

  file(READ "${header}" text)
  string(REGEX MATCHALL "\n[A-Za-z][A-Za-z0-9_ ]* [*]*[a-z0-9_]+[(]" functions "${text}")
  list(TRANSFORM functions REPLACE ".*[ *](.+)[(]" "#define \\1 ticketing_internal_\\1\n")
  string(APPEND TICKETING_RENAMES ${functions})
endforeach()

configure_file(cmake/internal_names.h.in internal_names.h @ONLY)
# The option is a single word, because CMake would drop a separate `-include` if the enclosing project used one too.
set(TICKETING_RENAME_OPTION "-include${PROJECT_BINARY_DIR}/internal_names.h")
