# Turns the output of `javap -protected -constants -c -l` into one line for each entry of the public API.

function end_member() {
  if (member != "") print type ": " member (names == "" ? "" : " with" names)
  member = names = ""
}

/^Compiled from/ { is_kotlin = /\.kt"$/ }

# A module or a type begins. A `$` before a digit marks a class that the compiler has made.
/^[a-z].* \{$/ {
  sub(/ \{$/, "")
  sub(/@.*/, "")
  is_public = /^(public|module) / && !/\$[0-9]/
  is_enum = / extends java\.lang\.Enum</
  is_interface = /interface /
  match($0, /(class|interface|module) [^ <]+/)
  type = substr($0, RSTART, RLENGTH)
  sub(/.* /, "", type)
  ordinal = abstract_count = 0
  constants = ""
  if (!is_public) next
  # Each interface is an entry of its own, so that a class may gain one.
  split($0, parts, / implements /)
  print type ": " parts[1]
  face_count = split(without_generics(parts[2]), faces, /, */)
  for (face = 1; face <= face_count; face++) print type ": implements " faces[face]
  next
}

!is_public { next }

/^  [a-z].*;$/ {
  end_member()
  if (/ access\$/) next
  member = substr($0, 3, length($0) - 3)
  sub(/^public /, "", member)
  if (is_enum && $3 == "final" && $4 == type && !/\(/) {
    constants = constants (ordinal ? ", " : "") substr($5, 1, length($5) - 1)
    member = member " = " ordinal++
  }
  if (/ abstract /) abstract_count++
  split("", is_named)
  parameter_count = /\(\)/ ? 0 : split(without_generics($0), parts, /,/)
}

# Kotlin's callers may name arguments. The parameters are the first variables in the table of local variables.
is_kotlin && NF == 5 && $1 ~ /^[0-9]+$/ && $1 == 0 && $4 != "Class" && !($3 in is_named) && parameter_count-- > 0 {
  is_named[$3] = 1
  if ($4 !~ /^\$/) names = names " " $4
}

/^}$/ {
  end_member()
  # A further abstract method breaks the programs that implement the type.
  if (is_interface || abstract_count) print type ": " abstract_count " abstract methods"
  # A further constant breaks the programs that handle them all.
  if (is_enum) print type ": exactly {" constants "}"
}

function without_generics(text) {
  while (gsub(/<[^<>]*>/, "", text)) continue
  return text
}
