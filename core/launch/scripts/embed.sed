# Turns a script into the lines of a C macro, without its comments, empty lines and indentation.
s/^ *//
/^#/d
/^$/d
s/[\\"?]/\\&/g
s/.*/    "&\\n" \\/
