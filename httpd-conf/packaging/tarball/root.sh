#!/bin/sh
# Builds the sysroot for make dist: Debian 11's C library, the last one whose programs can start on
# glibc 2.17, and Debian 12's other libraries as static archives.
#   root.sh DIR [ARCH]   leaves it in DIR/root, a compiler for it in DIR/cc, and the libraries' licences
#                        and versions in DIR/licences. ARCH is x86_64 or aarch64, by default this machine's.
# Uses Debian's packages on any Debian release, and fails rather than omit a security update. An
# existing DIR is kept only if its packages are still the newest. Does not need root.
#   MIRROR            a Debian mirror (default: the one in apt's sources)
#   SECURITY_MIRROR   a mirror of Debian's security updates (default: the same)
#   LIBC_MIRROR       where Debian 11 is (default: MIRROR while that has it, and then Debian's archive)
set -eu
c_library=bullseye
libraries=bookworm
binaries="libssl-dev libjson-c-dev libfcgi-dev libpq-dev postgresql-server-dev-15"
here=$(cd "$(dirname "$0")" && pwd)

fail() {
    echo "make dist: $*" >&2
    exit 1
}

arch=${2:-$(uname -m)}
case $arch in
x86_64) architecture=amd64 ;;
aarch64) architecture=arm64 ;;
*) fail "ARCHS can name x86_64 and aarch64, but not $arch" ;;
esac
triplet=$arch-linux-gnu

rm -rf "$1/apt"
mkdir -p "$1/apt/lists"
cd "$1"
top=$PWD
root=$top/root
lib=$root/usr/lib/$triplet

# Uses private package lists, and ignores what is installed: a newer version would hide the updates.
apt() {
    apt-get -qq -o Dir::Etc::SourceList="$top/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts="$top/apt/lists/partial" -o APT::Default-Release= \
        -o Dir::State::Lists="$top/apt/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$top/apt" \
        -o APT::Architecture=$architecture -o APT::Architectures=$architecture -o Acquire::Languages=none \
        -o APT::Sandbox::User="$(id -un)" "$@"
}

update() {
    by="[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" mirror=$here/../../../tests/tools/mirror.sh
    main=$("$mirror") security=${SECURITY_MIRROR:-$("$mirror" Debian-Security)}
    [ -n "$main" ] || fail "apt has no Debian source: run apt-get update, or set MIRROR to a Debian mirror's URL"
    cat >apt/sources.list <<LIST
deb $by ${LIBC_MIRROR:-$("$mirror" Debian $c_library)} $c_library main
deb $by $main $libraries main
deb-src $by $main $libraries main
deb $by ${security:-$main-security} $libraries-security main
deb-src $by ${security:-$main-security} $libraries-security main
LIST
    apt -o APT::Update::Error-Mode=any update ||
        fail "a package list is unavailable: set MIRROR, SECURITY_MIRROR or LIBC_MIRROR to another URL"
}

# Identifies the newest packages, and the way they are built.
describe() {
    { apt --print-uris download $binaries && apt --print-uris source curl; } 2>/dev/null | cut -d ' ' -f 2-
    sha256sum <"$here/root.sh"
}

newest() { # download|source PACKAGE
    apt "$1" "$2" || fail "the newest $2 is unavailable, and an older one may lack security updates"
}

unpack() {
    cd packages
    apt download "libc6/$c_library" "libc6-dev/$c_library" "linux-libc-dev/$c_library"
    for package in $binaries; do
        newest download "$package"
    done
    for package in *.deb; do
        dpkg-deb -x "$package" "$root"
        dpkg-deb --showformat '${Package} ${Version}\n' -W "$package" >>"$top/licences/versions"
    done
    mv "$root"/usr/lib/postgresql/15/lib/*.a "$lib"
    # Make absolute symlinks relative, and remove shared libraries to force static linking.
    find "$root" -lname '/*' -printf '%l %p\n' | while read -r to link; do
        ln -sfr "$root$to" "$link"
    done
    for library in ssl crypto json-c fcgi fcgi++ pq; do
        rm "$lib/lib$library.so"
    done
    for package in libssl libjson-c libfcgi libpq; do
        cp "$root/usr/share/doc/$package-dev/copyright" "$top/licences/$package"
    done
}

# Debian's cross compilers search their own headers before those of a sysroot, hence -nostdinc.
write_compiler() {
    cat >cc <<SCRIPT
#!/bin/sh
exec $triplet-gcc --sysroot="$root" -nostdinc -isystem "$("$triplet-gcc" -print-file-name=include)" \\
    -isystem "$root/usr/include/$triplet" -isystem "$root/usr/include" -isystem "$root/usr/include/postgresql" \\
    -B"$lib" -L"$lib" -L"$root/lib/$triplet" -ffunction-sections -fdata-sections "\$@"
SCRIPT
    chmod +x cc
}

# HTTP and SMTP only, with TLS. hookonce looks for the host's certificates itself.
configure_curl() {
    ./configure --host="$triplet" CC="$top/cc" CFLAGS="-O2 -fPIC" LIBS="-ldl -lpthread" PKG_CONFIG=false \
        --disable-shared --disable-dependency-tracking --with-openssl --with-random=/dev/urandom \
        $(printf -- '--disable-%s ' alt-svc dict file ftp gopher hsts imap ldap ldaps manual mqtt ntlm pop3 rtsp smb telnet tftp tls-srp) \
        $(printf -- '--without-%s ' brotli ca-bundle ca-path libgsasl libidn2 libpsl librtmp nghttp2 zlib zstd)
}

build_libcurl() {
    cd src
    newest source curl >/dev/null
    basename curl_*.dsc .dsc | tr _ ' ' >>"$top/licences/versions"
    cd curl-*/
    { configure_curl && MAKEFLAGS='' make -C lib -j"$(nproc)" libcurl.la; } >build.log 2>&1 || {
        tail -n 20 build.log >&2
        fail "curl did not build"
    }
    cp lib/.libs/libcurl.a "$lib"
    cp -r include/curl "$root/usr/include"
    cp COPYING "$top/licences/libcurl"
}

# For hookonce --version, and the day on which these versions were the newest.
write_versions() {
    printf '#define HOOKONCE_BUNDLED "'
    sed -n 's/^libssl-dev/OpenSSL/p; s/^libjson-c-dev/json-c/p; s/^\(libpq\|libfcgi\)-dev/\1/p; s/^curl/libcurl/p' licences/versions |
        while read -r line; do printf 'bundled %s\\n' "$line"; done
    echo '"'
    echo "#define HOOKONCE_BUNDLED_DAY $(($(date +%s) / 86400))"
}

update
write_compiler
wanted=$(describe)
if [ "$wanted" != "$(cat whole 2>/dev/null)" ]; then
    rm -rf whole root packages src licences
    mkdir packages src licences
    (unpack)
    (build_libcurl)
    cp /usr/share/common-licenses/Apache-2.0 licences # which libssl is under
    echo "$wanted" >whole
fi
write_versions | cmp -s - bundled.h || write_versions >bundled.h
rm -rf apt packages src
