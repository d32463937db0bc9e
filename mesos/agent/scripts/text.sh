# shellcheck shell=bash
# Turns an operator's file into text, for the start scripts. admin/edge/text.py does the same. The caller has `fail`.

# Sets `text` to the content of the file $1. A byte order mark decides, and other input is UTF-8. CRLF becomes LF.
read_text() {
  local encoding newlines
  case $(od -An -tx1 -N4 -- "$1") in
  ' ff fe 00 00' | ' 00 00 fe ff') encoding=UTF-32 ;;
  ' ff fe'* | ' fe ff'*) encoding=UTF-16 ;;
  *) encoding=UTF-8 ;;
  esac

  # iconv prints all that precedes an error. A NUL is made invalid too, since Bash would drop it. The dot keeps the
  # last newlines.
  if ! text=$(
    set -o pipefail
    trap 'printf .' EXIT
    exec 2>/dev/null
    iconv -f $encoding -t UTF-8 -- "$1" | tr '\0' '\377' | iconv -f UTF-8 -t UTF-8
  ); then
    newlines=${text//[!$'\n']/}
    fail "cannot read $1: line $((${#newlines} + 1)) is not $encoding text"
  fi

  text=${text%.}
  text=${text#$'\xef\xbb\xbf'}
  text=${text//$'\r\n'/$'\n'}
}
