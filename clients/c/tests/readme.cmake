# Writes one of the README's examples to FUNCTION.inc in the build folder. `name` is the example's file name without its
# extension. Its main becomes `function`, its lease becomes `lease_seconds`, and its work becomes the statement `work`.
function(extract_example readme name function lease_seconds work)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${readme}")
  file(READ "${readme}" text)
  if(NOT text MATCHES "<!-- run[a-z ]*: ${name}[.][^\n]*\n```[a-z]+\n([^`]*)```")
    message(FATAL_ERROR "${readme} has no example named ${name}")
  endif()

  string(REPLACE "int main(" "static int ${function}(" example "${CMAKE_MATCH_1}")
  string(REPLACE "lease_seconds = 30}" "lease_seconds = ${lease_seconds}}" example "${example}")
  string(REPLACE ", 30s}" ", ${lease_seconds}s}" example "${example}")
  string(REGEX REPLACE "(printf\\(|std::cout << )\"holding [^\n]*" "${work};" example "${example}")
  # An example in C++ may leave out main's return statement.
  string(REGEX REPLACE "}\n$" "    return 0;\n}\n" example "${example}")
  file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/${function}.inc" "${example}")
endfunction()
