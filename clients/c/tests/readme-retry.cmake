# Writes the README's retry example to readme_retry.inc in the build folder. Its main becomes example, and its work becomes the given statement.
function(extract_retry_example readme work)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${readme}")
  file(READ "${readme}" text)
  if(NOT text MATCHES "<!-- run: retry[^\n]*\n```[a-z]+\n([^`]*)```")
    message(FATAL_ERROR "${readme} has no retry example")
  endif()

  string(REPLACE "int main(" "static int example(" example "${CMAKE_MATCH_1}")
  string(REGEX REPLACE "(printf\\(|std::cout << )\"holding [^\n]*" "${work};" example "${example}")
  # An example in C++ may leave out main's return statement.
  string(REGEX REPLACE "}\n$" "    return 0;\n}\n" example "${example}")
  file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/readme_retry.inc" "${example}")
endfunction()
