# shellcheck shell=sh disable=SC2046 # the numbers of od(1) become arguments
# Unpacks a zip archive with gzip and coreutils, since a minimal Debian has no unzip. It starts several processes for each
# entry, and knows neither ZIP64 nor encryption. PKWARE's APPNOTE.TXT, section 4.3, has the format.

# Both print $2 bytes of the archive from the offset $1: as they are, and as numbers of 16 bits.
aurora_bytes() { tail -c "+$(($1 + 1))" "$zip" 2>/dev/null | head -c "$2"; }
aurora_numbers() { od -An -v -tu2 -j "$1" -N "$2" "$zip"; }

# Writes the entry at $at to $name, and verifies it. $1: its method. $2: its packed size. $3: its local header.
aurora_zip_content() {
    set -- "$@" $(aurora_numbers $(($3 + 26)) 4)
    start=$(($3 + 30 + $4 + $5))

    # A gzip file is a header, the same deflated data, the same CRC, and the size.
    case $1 in
    0)
        aurora_bytes $start "$2" >"$name" &&
            [ "$(gzip -1 <"$name" | tail -c 8 | od -An -tu2 -N4)" = "$(aurora_numbers $((at + 16)) 4)" ]
        ;;
    8)
        {
            printf '\37\213\10\0\0\0\0\0\0\3'
            aurora_bytes $start "$2"
            aurora_bytes $((at + 16)) 4
            aurora_bytes $((at + 24)) 4
        } | gzip -d >"$name"
        ;;
    *) false ;;
    esac
}

# The arguments are the numbers of the entry at $at in the central directory.
aurora_zip_entry() {
    [ "$1 $2" = '19280 513' ] || return
    # shellcheck disable=SC1003 # the backslashes of Windows
    name=./$(aurora_bytes $((at + 46)) "${15}" | tr '\\' /)

    # Nothing is written outside the working directory, or through a link.
    above=$name
    while [ "$above" != . ]; do
        [ "${above##*/}" != .. ] && [ ! -L "$above" ] || return
        above=${above%/*}
    done
    mkdir -p "${name%/*}" || return
    [ -n "${name##*/}" ] || return 0
    aurora_zip_content "$6" $((${11} + ${12} * 65536)) $((${22} + ${23} * 65536)) || return

    # Only an archive from Unix has modes.
    mode=$((${21} * ($3 >> 8 == 3)))
    if [ $((mode & 0170000)) = $((0120000)) ]; then
        target=$(cat "$name") && rm "$name" && ln -s -- "$target" "$name"
    elif [ $mode != 0 ]; then
        chmod "$(printf %o $((mode & 0755)))" "$name"
    fi
}

aurora_read_zip() (
    zip=$1 name=
    trap '[ $? = 0 ] || printf "Cannot unpack %s without unzip, or it is corrupt\n" "$zip $name" >&2' EXIT

    # A comment may follow the record that ends the archive.
    size=$(wc -c <"$zip") && at=$((size - 22)) || exit
    until [ "$at" -ge 0 ] && set -- $(aurora_numbers "$at" 22) && [ "$1 $2" = '19280 1541' ]; do
        [ $((at -= 1)) -ge 0 ] && [ $((size - at)) -le 1000 ] || exit
    done

    at=$(($9 + ${10} * 65536))
    end=$((at + $7 + $8 * 65536))
    while [ $at -lt $end ]; do
        set -- $(aurora_numbers $at 46)
        aurora_zip_entry "$@" || exit
        at=$((at + 46 + ${15} + ${16} + ${17}))
    done
)
