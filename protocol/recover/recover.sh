#!/bin/sh
# Restores all data of this snapshot. See RECOVER.md.
# Needs a POSIX shell with the usual tools (coreutils or busybox), age and zstd.
set -u
umask 077
LC_ALL=C
export LC_ALL

usage='usage: sh recover.sh IDENTITY_FILE OUT_DIR [CAPSULE_FILE]

IDENTITY_FILE  file with your age identity or ssh key, or `-` if the snapshot is encrypted with a passphrase
OUT_DIR        new or empty directory for the restored files: a tar archive or an SQL script for each source
CAPSULE_FILE   capsule of an erasable snapshot; the environment variable CAPSULE can also name it

Exit codes: 0 all data restored, 1 failed, 2 wrong usage, 3 some data is missing or damaged.'

# Maximum size of a decrypted segment or list in bytes.
object_max=983040
# Keep up to twice this many bytes of decrypted segments, because file trees alternate between segments.
cache_max=25165824

say() { printf '%s\n' "$*" >&2; }
die() {
    say "Error: $1"
    if [ $# -gt 1 ]; then say "Hint: $2"; fi
    exit 1
}
refuse() { die "the manifest is malformed: $1" 'nothing was restored; a later version may have created this snapshot'; }
cannot_write() { die "cannot write $out/$file.part" 'is the disk full?'; }

# is_number TEXT: succeeds for decimal numbers that fit in the arithmetic of every shell.
is_number() {
    case $1 in
        '' | *[!0-9]* | 0?*) return 1 ;;
    esac
    [ "${#1}" -le 18 ]
}

# is_cid TEXT: succeeds for CIDs of raw blocks with a SHA-256 hash, which are safe in a path.
is_cid() {
    case $1 in
        bafkrei*[!a-z2-7]*) return 1 ;;
        bafkrei*) [ "${#1}" -eq 59 ] ;;
        *) return 1 ;;
    esac
}

# is_file TEXT: succeeds for plain file names that are safe to write.
is_file() {
    case $1 in
        '' | [!A-Za-z0-9]* | *[!A-Za-z0-9._-]* | load.sh | *.part) return 1 ;;
    esac
    [ "${#1}" -le 128 ]
}

# field NAME JSON: prints a number in compact JSON. Quotes in JSON strings are escaped, so `"NAME":` can only be the
# name of a member.
field() {
    case $2 in
        *"\"$1\":"*) ;;
        *) return 1 ;;
    esac
    value=${2#*"\"$1\":"}
    value=${value%%[!0-9]*}
    is_number "$value" && printf '%s\n' "$value"
}

# cid_of FILE: sets `cid_found` to the CID of the file: base32 of the bytes 01 55 12 20 and the SHA-256 hash.
cid_of() {
    case $hasher in
        sha256sum) digest=$(sha256sum <"$1") ;;
        shasum) digest=$(shasum -a 256 <"$1") ;;
        *) return 1 ;;
    esac || return 1
    hex=01551220${digest%% *}000
    cid_found=b
    set -- a b c d e f g h i j k l m n o p q r s t u v w x y z 2 3 4 5 6 7
    while [ -n "$hex" ]; do
        rest=${hex#?????}
        bits=$((0x${hex%"$rest"}))
        hex=$rest
        eval "cid_found=\$cid_found\${$((bits / 32768 + 1))}\${$((bits / 1024 % 32 + 1))}"
        eval "cid_found=\$cid_found\${$((bits / 32 % 32 + 1))}\${$((bits % 32 + 1))}"
    done
    # The last two of the 60 digits encode the three zeros that were added to `hex`.
    cid_found=${cid_found%??}
}

# decrypt FILE SIZE_MAX OUT: decrypts and decompresses a file. Sets `size`, or `why` if it fails.
decrypt() {
    if ! "$age" -d -i "$ids" -o "$work/frame" "$1" 2>"$work/err" </dev/null; then
        why='age cannot decrypt it'
        while read -r line; do
            why="$why (${line#age: })"
            break
        done <"$work/err"
        return 1
    fi
    { zstd -q -d -c <"$work/frame" 2>/dev/null || : >"$work/failed"; } | head -c $(($2 + 1)) >"$3" ||
        die "cannot write to $work" 'is the disk full? set TMPDIR to a directory with more space'
    size=$(wc -c <"$3")
    if [ "$size" -gt "$2" ]; then
        why="it contains more than $2 bytes"
    elif [ -e "$work/failed" ]; then
        why='zstd cannot decompress it'
    else
        return 0
    fi
    rm -f "$work/failed"
    return 1
}

# fetch CID LENGTH OUT: decrypts a segment or a list, which must contain LENGTH bytes. Sets `why` if it fails.
fetch() {
    object=$here/s/${1#"${1%??}"}/$1
    if [ ! -f "$object" ]; then
        why='it is missing'
        return 1
    fi
    if [ -n "$hasher" ]; then
        if ! cid_of "$object"; then
            why='it cannot be read'
            return 1
        elif [ "$cid_found" != "$1" ]; then
            why='its content does not match its name'
            return 1
        fi
    fi
    decrypt "$object" "$2" "$3" || return 1
    if [ "$size" -ne "$2" ]; then
        why="it contains $((size)) bytes instead of $2"
        return 1
    fi
}

# open_segment CID LENGTH: sets `plain` to a file with the decrypted segment.
open_segment() {
    plain=$work/new/$1.$2
    [ ! -f "$plain" ] || return 0
    if [ "$cached" -gt "$cache_max" ]; then
        rm -rf "$work/old"
        mv "$work/new" "$work/old"
        mkdir "$work/new"
        cached=0
    fi
    if [ -f "$work/old/$1.$2" ]; then
        mv "$work/old/$1.$2" "$plain"
    else
        fetch "$1" "$2" "$work/segment" || return 1
        mv "$work/segment" "$plain"
    fi
    cached=$((cached + $2))
}

# damaged WHAT: reports damage of the current stream.
damaged() {
    say "Damaged: $file: $1: $why"
    : >"$work/damaged-$file"
}

# skip LENGTH: replaces damaged bytes of the current stream. Zeros keep the rest of a tar archive in place. Rows of a
# table are left out.
skip() {
    lost=$((lost + $1))
    case $file in
        *.tar) head -c "$1" /dev/zero >>"$out/$file.part" || cannot_write ;;
        *) bytes=$((bytes - $1)) ;;
    esac
}

# check_list EXTENTS BYTES: checks the list in $work/list, and sets `cid_N` and `length_N` for each segment N.
check_list() {
    line=0
    segments=0
    extents=0
    sum=0
    why=
    while read -r word a b c more <&4; do
        line=$((line + 1))
        why="line $line is malformed"
        if [ "$word" = segment ]; then
            if ! is_cid "$a" || ! is_number "$b" || [ "$b" -gt "$object_max" ] || [ -z "$c" ] || [ -n "$more" ]; then
                return 1
            fi
            eval "cid_$segments=\$a length_$segments=\$b bad_$segments="
            segments=$((segments + 1))
            continue
        fi
        if ! is_number "$word" || ! is_number "$a" || ! is_number "$b" || [ -n "$c" ] ||
            [ "$word" -ge "$segments" ] || [ "$b" -eq 0 ]; then
            return 1
        fi
        eval "total=\$length_$word"
        [ $((a + b)) -le "$total" ] || return 1
        extents=$((extents + 1))
        sum=$((sum + b))
    done 4<"$work/list"
    why="it has $extents extents with $sum bytes instead of $1 with $2"
    [ "$extents" -eq "$1" ] && [ "$sum" -eq "$2" ]
}

# restore_list CID LENGTH EXTENTS BYTES: appends all extents of a list to the current stream.
restore_list() {
    if ! fetch "$1" "$2" "$work/list" || ! check_list "$3" "$4"; then
        damaged "list $1 ($4 bytes)"
        skip "$4"
        return
    fi
    segment=
    while read -r word offset length <&4; do
        [ "$word" != segment ] || continue
        # Consecutive extents of one segment are a group.
        if [ "$word" != "$segment" ]; then
            [ -z "$segment" ] || restore_group
            segment=$word
            count=0
            sum=0
            exec 5>"$work/ranges"
        fi
        printf '%s %s\n' "$offset" "$length" >&5
        count=$((count + 1))
        sum=$((sum + length))
    done 4<"$work/list"
    [ -z "$segment" ] || restore_group
}

# restore_group: appends the ranges in $work/ranges of the current segment to the current stream.
restore_group() {
    eval "cid=\$cid_$segment total=\$length_$segment bad=\$bad_$segment"
    if [ -z "$bad" ] && ! open_segment "$cid" "$total"; then
        damaged "segment $cid"
        eval "bad_$segment=1"
        bad=1
    fi
    if [ -n "$bad" ]; then
        skip "$sum"
        return
    fi
    case $count:$file in
        1:*) ;;
        *.sql) if cut_text >>"$out/$file.part"; then return; fi ;;
    esac
    while read -r from len; do
        cut_bytes || cannot_write
    done <"$work/ranges" >>"$out/$file.part"
}

# cut_bytes: prints `len` bytes of the segment, starting at the offset `from`.
cut_bytes() {
    if [ "$len" -eq "$total" ]; then
        cat "$plain"
    elif [ "$from" -eq 0 ]; then
        head -c "$len" "$plain"
    elif [ $((from + len)) -eq "$total" ]; then
        tail -c "$len" "$plain"
    else
        tail -c +$((from + 1)) "$plain" 2>/dev/null | head -c "$len"
    fi
}

# cut_text: prints all ranges of a segment at once, which is faster if they are small. Prints nothing and fails if awk
# is missing or counts characters instead of bytes. Some versions cannot read NUL bytes, which SQL never contains.
cut_text() {
    awk -v size="$total" '
        BEGIN { end = 0 }
        NR == FNR { offset[NR] = $1; length_of[NR] = $2; ranges = NR; next }
        { text[++lines] = $0 "\n"; start[lines] = end; end += length(text[lines]) }
        END {
            # The last line of the segment may have no newline.
            if (end != size && end != size + 1) exit 1
            ORS = ""
            for (r = 1; r <= ranges; r++) {
                low = 1
                high = lines
                while (low < high) {
                    middle = int((low + high + 1) / 2)
                    if (start[middle] <= offset[r]) low = middle; else high = middle - 1
                }
                skip = offset[r] - start[low]
                for (left = length_of[r]; left > 0; left -= length(part)) {
                    part = substr(text[low++], skip + 1, left)
                    skip = 0
                    print part
                }
            }
        }
    ' "$work/ranges" "$plain" 2>/dev/null
}

# end_stream: refuses a stream that is longer or shorter than its lists.
end_stream() {
    [ "$bytes" -eq 0 ] || refuse "the stream before line $line and its lists have different lengths"
}

# check_manifest: refuses a malformed manifest before anything is written, and counts the streams.
check_manifest() {
    streams=0
    sources=0
    line=0
    bytes=0
    while read -r word a b c d more <&3; do
        line=$((line + 1))
        case $line:$word in
            1:souverain)
                case "$a $b $c" in
                    'manifest 2 ' | 'manifest 3 ') ;;
                    *) die 'the snapshot has another format version' 'use the recover.sh of this snapshot' ;;
                esac
                ;;
            1:*) refuse 'its first line' ;;
            2:snapshot) ;;
            *:source)
                # `a` is the start of the JSON object, up to its first space.
                case $a in
                    '{"engine":"tree",'*) eval "engine_$sources=tar" ;;
                    '{"engine":"sqlite",'*) eval "engine_$sources=sqlite" ;;
                    '{"engine":"postgres",'*) eval "engine_$sources=postgres" ;;
                    '{"engine":"mysql",'*) eval "engine_$sources=mysql" ;;
                    *) eval "engine_$sources=unknown" ;;
                esac
                sources=$((sources + 1))
                ;;
            *:stream)
                end_stream
                { is_number "$a" && [ "$a" -eq "$streams" ]; } || refuse "the number in line $line"
                is_file "$b" || refuse "the file name in line $line"
                bytes=$(field bytes "$c $d $more") || refuse "the length in line $line"
                source=$(field source "$c $d $more") || refuse "the source in line $line"
                [ "$source" -lt "$sources" ] || refuse "the source in line $line"
                streams=$((streams + 1))
                ;;
            *:list | *:index)
                if [ "$streams" -eq 0 ] || ! is_cid "$a" || ! is_number "$b" || [ "$b" -gt "$object_max" ] ||
                    ! is_number "$c" || ! is_number "$d" || [ "$d" -eq 0 ] || [ -n "$more" ]; then
                    refuse "the list in line $line"
                fi
                [ "$word" = index ] || bytes=$((bytes - d))
                ;;
            *) refuse "the keyword in line $line" ;;
        esac
    done 3<"$work/manifest"
    end_stream
    if [ "$line" -lt 2 ] || [ -n "$(tail -c 1 "$work/manifest")" ]; then
        refuse 'it is incomplete'
    fi
}

# begin_stream NUMBER JSON: creates the file of the current stream, unless an earlier stream has created it.
begin_stream() {
    source=$(field source "$2")
    bytes=$(field bytes "$2")
    say "stream $(($1 + 1)) of $streams: $file, $bytes bytes"
    if [ ! -e "$out/$file.part" ]; then
        eval "printf '%s\\n' \"\$engine_$source\"" >"$work/engine-$file"
        printf '%s\n' "$file" >>"$work/files"
    fi
    : >>"$out/$file.part" || cannot_write
    bytes=$((bytes + $(wc -c <"$out/$file.part")))
}

# check_length: checks that all data of the current stream was written. Not every tool reports a full disk.
check_length() {
    [ -z "$file" ] || [ "$(wc -c <"$out/$file.part")" -eq "$bytes" ] || cannot_write
}

# restore: writes all streams to FILE.part.
restore() {
    lost=0
    cached=0
    file=
    mkdir "$work/new" "$work/old"
    while read -r word a b c d more <&3; do
        case $word in
            stream)
                check_length
                file=$b
                begin_stream "$a" "$c $d $more"
                ;;
            list) restore_list "$a" "$b" "$c" "$d" ;;
        esac
    done 3<"$work/manifest"
    check_length
}

# finish: renames the complete files, and prints the commands that load them.
finish() {
    : >>"$work/files"
    write_load_sh >"$out/load.sh" || die "cannot write $out/load.sh"
    while read -r file <&3; do
        if [ -e "$work/damaged-$file" ]; then
            printf '%s\n' "$out/$file.part  incomplete"
            continue
        fi
        mv "$out/$file.part" "$out/$file" || die "cannot rename $out/$file.part"
        read -r engine <"$work/engine-$file"
        case $engine in
            tar) printf '%s\n' "sh $out/load.sh tar $file NEW_DIRECTORY" ;;
            sqlite) printf '%s\n' "sh $out/load.sh sqlite $file NEW_DATABASE.db" ;;
            postgres) printf '%s\n' "sh $out/load.sh postgres $file CONNECTION" ;;
            mysql) printf '%s\n' "sh $out/load.sh mysql $file DATABASE" ;;
            *) printf '%s\n' "$out/$file  data of a source that load.sh does not support" ;;
        esac
    done 3<"$work/files"
}

write_load_sh() {
    cat <<'LOAD'
#!/bin/sh
# Loads files that recover.sh restored, with tar, sqlite3, psql, mysql or mariadb.
set -u
umask 077

usage='usage: sh load.sh tar FILE.tar DIRECTORY          extract files to a new or empty directory
       sh load.sh sqlite FILE.sql DATABASE.db     create a SQLite database
       sh load.sh postgres FILE.sql CONNECTION    fill an empty PostgreSQL database
       sh load.sh mysql FILE.sql DATABASE [OPTION...]
                                                  fill an empty MySQL or MariaDB database

FILE must be in the directory of this script. CONNECTION is a database name or URL for psql. It should not contain a
password: use PGPASSFILE or PGPASSWORD.

Each OPTION goes to the client mysql or mariadb, such as --host=HOST or --user=USER. Put the password into ~/.my.cnf or
MYSQL_PWD. The variable MYSQL names another client. Views, routines, triggers and events keep their definers if your
account may set them, and otherwise belong to your account. DEFINERS=keep or DEFINERS=drop makes this choice instead.'

die() {
    printf 'Error: %s\n' "$1" >&2
    exit 1
}
need() { command -v "$1" >/dev/null 2>&1 || die "$1 is not installed"; }

# run_mysql OPTION...: runs the statements on stdin, up to the first error. The options of the user come first, because
# --defaults-file must. With --binary-mode, the client keeps line ends, and runs no commands such as `system`.
run_mysql() {
    "$client" "$@" --batch --skip-column-names --skip-force --skip-reconnect --binary-mode --comments --local-infile=0 \
        --max-allowed-packet=1G --default-character-set=utf8mb4 "--database=$database"
}

# without_definers: prints the script without the definer in the first line of each view, routine, trigger and event.
without_definers() {
    LC_ALL=C sed -E '
        /^(SET sql_mode=|DELIMITER ;;)/!b
        n
        /^DELIMITER ;;/n
        s/^(CREATE (ALGORITHM=[A-Z]+ )?)DEFINER=(`[^`]*`)+(@(`[^`]*`)+)? /\1/
    ' <"$file" || printf '\n%s\n' 'sed has failed, so this line stops the client;'
}

# load_mysql OPTION...
load_mysql() {
    client=${MYSQL:-$(command -v mysql || command -v mariadb)} || die 'neither mysql nor mariadb is installed'
    need "$client"
    objects=$(echo 'SELECT (SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE())
        + (SELECT COUNT(*) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE())
        + (SELECT COUNT(*) FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE())' |
        run_mysql "$@" --skip-table) || die "cannot open the database $database"
    [ "$objects" = 0 ] || die "the database $database is not empty"
    trial='CREATE DEFINER=load_sh@localhost VIEW load_sh AS SELECT 1; DROP VIEW load_sh'
    if [ -z "${DEFINERS:-}" ] && ! echo "$trial" | run_mysql "$@" >/dev/null 2>&1; then
        echo 'Note: your account may not set definers, so views, routines, triggers and events will belong to it.' >&2
        DEFINERS=drop
    fi
    case ${DEFINERS:-keep} in
        keep) run_mysql "$@" <"$file" ;;
        drop) need sed && without_definers | run_mysql "$@" ;;
        *) die 'DEFINERS must be keep or drop' ;;
    esac || die "cannot load $file; the database $database is incomplete, so drop it before you try again"
}

if [ $# -lt 3 ] || { [ $# -gt 3 ] && [ "$1" != mysql ]; }; then
    printf '%s\n' "$usage" >&2
    exit 2
fi
case $0 in
    */*) here=${0%/*} ;;
    *) here=. ;;
esac
file=$here/${2##*/}
target=$3
case $target in
    -*) target=./$target ;;
esac
case $file in
    *.part) die "$file is incomplete; to load it anyway, rename it" ;;
esac
[ -f "$file" ] || die "$file does not exist"

case $1 in
    tar)
        need tar
        mkdir -p "$target" || exit 1
        [ -z "$(ls -A "$target")" ] || die "$target is not empty"
        # By default, GNU tar does not restore extended attributes.
        case $(tar --version 2>/dev/null) in
            *'GNU tar'*) tar -x -p --xattrs '--xattrs-include=*' -f "$file" -C "$target" ;;
            *) tar -x -p -f "$file" -C "$target" ;;
        esac
        ;;
    sqlite)
        need sqlite3
        [ ! -e "$target" ] || die "$target already exists"
        if ! sqlite3 -batch -bail "$target" <"$file"; then
            rm -f "$target" "$target-journal" "$target-wal" "$target-shm"
            die "cannot load $file; the incomplete $target was removed"
        fi
        ;;
    postgres)
        need psql
        psql -X -q -v ON_ERROR_STOP=1 -1 -f "$file" -d "$3" >/dev/null
        ;;
    mysql)
        database=$3
        shift 3
        load_mysql "$@"
        ;;
    *)
        printf '%s\n' "$usage" >&2
        exit 2
        ;;
esac
LOAD
}

case ${1-} in
    -h | --help)
        printf '%s\n' "$usage"
        exit 0
        ;;
esac
if [ $# -lt 2 ] || [ $# -gt 3 ] || [ -z "$1" ] || [ -z "$2" ]; then
    say "$usage"
    exit 2
fi
identity=$1
out=$2
capsule=${3:-${CAPSULE:-}}
case $0 in
    */*) here=${0%/*} ;;
    *) here=. ;;
esac
case $identity in
    -?*) identity=./$identity ;;
esac
case $out in
    -*) out=./$out ;;
esac
case $capsule in
    -*) capsule=./$capsule ;;
esac

age=${AGE:-age}
for tool in "$age" zstd mktemp head tail wc cat mv rm ls mkdir; do
    command -v "$tool" >/dev/null 2>&1 ||
        die "$tool is not installed" 'get age from https://age-encryption.org and zstd from https://zstd.net, or with "apt install age zstd"'
done
hasher=
for tool in sha256sum shasum; do
    if command -v "$tool" >/dev/null 2>&1; then
        hasher=$tool
        break
    fi
done
[ -n "$hasher" ] || say 'Note: cannot check hashes, because neither sha256sum nor shasum is installed.'

[ -f "$here/manifest.age" ] || die "$here/manifest.age does not exist" 'run recover.sh in the complete directory of a snapshot'
if [ -z "$capsule" ] && [ -f "$here/capsule.age" ]; then
    capsule=$here/capsule.age
fi
if [ -n "$capsule" ]; then
    [ -f "$capsule" ] || die "$capsule does not exist"
elif [ "$identity" = - ]; then
    die 'there is no capsule in this directory' 'the snapshot is erasable: pass the capsule file from the node that created it as the third argument'
fi
[ "$identity" = - ] || [ -r "$identity" ] || die "cannot read $identity"
mkdir -p "$out" || exit 1
[ -z "$(ls -A "$out")" ] || die "$out is not empty" 'name a new directory'

# If possible, keep decrypted keys and segments in memory instead of on a disk.
if [ -z "${TMPDIR:-}" ] && [ -d /dev/shm ] && [ -w /dev/shm ]; then
    TMPDIR=/dev/shm
fi
work=$(mktemp -d "${TMPDIR:-/tmp}/recover.XXXXXX") || die 'cannot create a temporary directory' 'set TMPDIR to a writable directory'
trap 'rm -rf "$work"' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

if [ -n "$capsule" ]; then
    ids=$work/ids
    if [ "$identity" = - ]; then
        "$age" -d -o "$ids" "$capsule"
    else
        "$age" -d -i "$identity" -o "$ids" "$capsule"
    fi || die "cannot decrypt $capsule" 'is your identity a recipient of the snapshot? (age1pq keys need age 1.3)'
    read -r line <"$ids" || line=
    case $line in
        '# souverain capsule 1') ;;
        '# souverain capsule '*) die 'the capsule has another format version' ;;
        *) die "$capsule is not a capsule" ;;
    esac
else
    ids=$identity
fi

if ! decrypt "$here/manifest.age" 67108864 "$work/manifest"; then
    die "cannot open $here/manifest.age: $why" 'the file may be damaged, or the capsule may belong to another snapshot'
fi
check_manifest
restore
finish
if [ "$lost" -gt 0 ]; then
    say "$lost bytes are missing or damaged. The names of incomplete files end in .part: see RECOVER.md."
    exit 3
fi
say "All $streams streams are restored in $out. The commands on stdout load them."
