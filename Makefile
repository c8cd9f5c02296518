# hookonce: make help lists the targets.

# Where make install puts things; DESTDIR is for packagers.
PREFIX ?= /usr/local
DESTDIR ?=
FCGIDIR ?= $(PREFIX)/lib/hookonce
SDKDIR ?= $(PREFIX)/share/hookonce/sdk
DOCDIR ?= $(PREFIX)/share/doc/hookonce
MANDIR ?= $(PREFIX)/share/man
UNITDIR ?= $(PREFIX)/lib/systemd/system
SYSUSERSDIR ?= $(PREFIX)/lib/sysusers.d

# Build variables: CC, OPT, WERROR= (to accept a newer compiler's warnings), B; and CPPFLAGS,
# CFLAGS and LDFLAGS, which are appended to the defaults.
ifeq ($(origin CC),default)
CC = gcc
endif
OPT = -O2 -g
WERROR = -Werror
B = build
WARN = -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes $(WERROR) $(CC_WARN)
# Table rows omit optional members after a designated one, which only clang reports.
CLANG_WARN = -Wno-missing-field-initializers
CC_WARN := $(if $(findstring clang,$(shell $(CC) --version 2>/dev/null)),$(CLANG_WARN))
HARDEN = -fstack-protector-strong -fstack-clash-protection -fPIE \
	$(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
HARDEN_LD = -pie -Wl,-z,relro -Wl,-z,now -Wl,--as-needed
SAN =

# Library flags come from pkg-config and can be overridden. libpq and libcurl are loaded when
# they are first needed (include/common/library.h), so only their headers are used here. libfcgi has
# no .pc file. "ask" runs pkg-config when a variable is first used, and caches the result.
ask = $(eval $(1) := $(shell pkg-config $(2)))$($(1))
PQ_CFLAGS = $(call ask,PQ_CFLAGS,--cflags libpq)
JSON_CFLAGS = $(call ask,JSON_CFLAGS,--cflags json-c)
JSON_LIBS = $(call ask,JSON_LIBS,--libs json-c)
CRYPTO_LIBS = $(call ask,CRYPTO_LIBS,--libs libcrypto)
CRITERION_LIBS = $(call ask,CRITERION_LIBS,--libs criterion)
FCGI_LIBS = -lfcgi

ALL_CPPFLAGS = -Iinclude -Isrc -I$(B) -D_DEFAULT_SOURCE -DOPENSSL_NO_DEPRECATED $(CPPFLAGS)
ALL_CFLAGS = -std=c11 $(OPT) $(WARN) $(HARDEN) $(SAN) $(CFLAGS)
ALL_LDFLAGS = $(HARDEN_LD) $(SAN) $(LDFLAGS)
HOSTING_LIBS = -l:libjson-c.a $(CRYPTO_LIBS)
LIBS = $(JSON_LIBS) $(CRYPTO_LIBS)

# The parts of the source, lowest first: a file includes headers of its own part or of one before it (make check-layers).
PARTS = common postgres http provider conf inbox worker spool stats sites responder outbox reconcile admin cli command dashboard main

# All but the three mains go into one archive, from which each program takes what it uses. Objects mirror src/.
MAINS = main/fcgi main/cli main/dashboard
in_src = $(filter-out src/doc/% src/sdk/%,$(sort $(wildcard src/*/*.$(1) src/*/*/*.$(1))))
SOURCES = $(call in_src,c)
HEADERS = $(wildcard include/*/*.h) $(call in_src,h)
MODULES = $(filter-out $(MAINS) postgres/fault,$(SOURCES:src/%.c=%))
# These files become C strings, and each .sql file also a header.
EMBEDDED = $(patsubst src/%,%,$(call in_src,css) src/command/serve/lighttpd.conf)
STATEMENTS = $(patsubst src/%,%,$(call in_src,sql))
SQL_HEADERS := $(STATEMENTS:%=$(B)/%.h) $(B)/sql_parts.h
C_STRING = sed 's/[\\"?]/\\&/g; s/^/     "/; s/$$/\\n"/'
MAN = src/man/hookonce.1 src/man/hookonce.conf.5 src/man/hookonce.fcgi.8 src/man/hookonce-page.cgi.8 \
	src/man/hookonce-cluster.8
PRESETS = $(addsuffix .conf,$(sort $(basename $(wildcard src/conf/presets/*.conf))))
SAMPLES = $(sort $(wildcard src/command/send/samples/*.txt))
MIGRATIONS = $(sort $(wildcard db/migrations/0*.sql))

# Debian's packages, by what uses them. git and libinih-dev build earlier releases for the upgrade tests.
BUILD_PACKAGES = gcc libc6-dev pkg-config libfcgi-dev libpq-dev libssl-dev libjson-c-dev libcurl4-openssl-dev
PACKAGES = $(BUILD_PACKAGES) postgresql lighttpd sqlite3
# What takes the place of systemd.
INIT_PACKAGES = spawn-fcgi multiwatch cron
# What the suites of make debian need; the other quick tests add TEST_PACKAGES.
CORE_TEST_PACKAGES = libcriterion-dev python3 python3-pytest python3-pytest-xdist curl faketime strace procps openssl php-cli
TEST_PACKAGES = $(CORE_TEST_PACKAGES) apache2 libapache2-mod-fcgid nginx-light spawn-fcgi pgbouncer prometheus systemd mandoc jq
SLOW_PACKAGES = git libinih-dev python3-aiosmtpd chromium php-pgsql python3-django python3-psycopg2 valgrind multiwatch cron mmdebstrap buildah iproute2 \
	patroni python3-etcd etcd-server haproxy logrotate \
	mariadb-server-core mariadb-client-core python3-pymysql php-mysql php-sqlite3 php-laravel-framework wordpress \
	composer php-fpm php-zip php-nyholm-psr7 php-doctrine-orm php-symfony-cache php-symfony-framework-bundle \
	ruby-activejob ruby-delayed-job-active-record ruby-sinatra bundler \
	python3-mysqldb ruby-railties ruby-activerecord ruby-mysql2 ruby-pg ruby-sqlite3 puma prometheus-alertmanager docker-registry
STYLE_PACKAGES = python3 clang-format shellcheck flake8 mandoc
LINT_PACKAGES = $(STYLE_PACKAGES) clang-tidy cppcheck mypy php-cli php-codesniffer rubocop
DEB_PACKAGES = $(BUILD_PACKAGES) build-essential debhelper fakeroot lintian

# Targets that first install packages then build on every core, unless -j says otherwise.
SUBMAKE = $(MAKE) --no-print-directory -s $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc))

OBJ = $(patsubst %,$(B)/%.o,$(1))
TEST_OBJ = $(patsubst tests/%.c,$(B)/%.o,$(wildcard tests/unit/*.c tests/unit/*/*.c)) # they mirror the sources

.PHONY: all run test test-long test-slow test-all test-boot slow-deps test-programs hosting dist faults unit soak fuzz coverage matrix debian mutants bench lint check-format check-headers check-layers check-man check-sql check-scripts check-mutants check-types check-php check-ruby check-javascript check-tidy check-paths check-words asan \
	install uninstall deb clean deps test-deps lint-deps help
.DELETE_ON_ERROR:
# No built-in rule is used, and searching them for every file takes most of an up-to-date build's time.
MAKEFLAGS += --no-builtin-rules

all: $(B)/hookonce.fcgi $(B)/hookonce $(B)/hookonce-page.cgi ## build the programs

$(B)/hookonce.fcgi: $(B)/main/fcgi.o $(B)/hookonce.a
	$(CC) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS) $(LIBS)

$(B)/hookonce: $(B)/main/cli.o $(B)/hookonce.a
	$(CC) $(ALL_LDFLAGS) -o $@ $^ $(LIBS)

$(B)/hookonce-page.cgi: $(B)/main/dashboard.o $(B)/hookonce.a
	$(CC) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS) $(LIBS)

$(B)/tests: $(TEST_OBJ) $(B)/hookonce.a
	$(CC) $(ALL_LDFLAGS) -o $@ $^ $(LIBS) $(CRITERION_LIBS)

$(B)/hookonce.a: $(call OBJ,$(MODULES) $(EMBEDDED) $(STATEMENTS) migrations presets samples)
	rm -f $@
	ar rcsT $@ $^

$(call OBJ,$(EMBEDDED)): $(B)/%.o: src/% src/common/embed.awk Makefile
	@mkdir -p $(@D)
	awk -f src/common/embed.awk $< > $(@:.o=.c)
	$(CC) $(ALL_CFLAGS) -c -o $@ $(@:.o=.c)

$(B)/%.sql.c $(B)/%.sql.h: src/%.sql src/postgres/statements.awk
	@mkdir -p $(@D)
	@awk -f src/postgres/statements.awk -v out=$(B) $<

$(call OBJ,$(STATEMENTS)): %.o: %.c Makefile
	$(CC) $(ALL_CFLAGS) -c -o $@ $<

$(B)/sql_parts.h: src/postgres/statements.awk $(STATEMENTS:%=src/%) | $(B)
	@awk -v table=$@ -f $^

# Before the first compilation, nothing says which of these headers a file includes.
$(call OBJ,$(MAINS) $(MODULES) migrations presets samples) $(TEST_OBJ) check-headers check-tidy check-mutants: | $(SQL_HEADERS)

# A library that is too old stops the build before it causes other errors.
$(call OBJ,$(MAINS) $(filter-out common/minimum_versions,$(MODULES)) migrations presets samples): | $(B)/common/minimum_versions.o

# A user's handler may include a header by its bare name.
$(B)/inbox/handler_%.o: ALL_CPPFLAGS += $(PARTS:%=-iquote include/%)

$(B)/%.o: src/%.c Makefile
	@mkdir -p $(@D)
	$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

$(B)/unit/%.o: tests/unit/%.c Makefile
	@mkdir -p $(@D)
	$(CC) $(ALL_CPPFLAGS) -Itests/unit $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

$(B)/presets.c: src/conf/preset_table.awk src/conf/presets $(PRESETS) include/conf/preset.h | $(B)
	@awk -f $< $(PRESETS) > $@

$(B)/samples.c: src/command/send/sample_table.awk src/command/send/samples $(SAMPLES) src/command/send/sample.h | $(B)
	@awk -f $< $(SAMPLES) > $@

$(B)/migrations.o $(B)/presets.o $(B)/samples.o: %.o: %.c
	$(CC) $(ALL_CPPFLAGS) -iquote src $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -c -o $@ $<

# The migrations as C strings.
$(B)/migrations.c: $(MIGRATIONS) Makefile | $(B)
	{ echo '#include "admin/schema.h"'; echo 'const struct migration migrations[] = {'; \
	for f in $(MIGRATIONS); do n=$${f##*/}; \
		echo "    {1$${n%%_*} - 1000, \"$$n\","; $(C_STRING) $$f; echo "    },"; done; \
	echo '};'; echo 'const size_t migrations_count = ARRAY_LEN(migrations);'; } > $@

$(B)/roles.sql: tests/tools/roles_sql.c $(B)/hookonce.a db/roles.sql
	$(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $(B)/roles_sql $< $(B)/hookonce.a $(LIBS)
	{ sed '/^-- Generated/q' db/roles.sql && $(B)/roles_sql; } > $@

.PHONY: roles check-roles
roles: $(B)/roles.sql ## regenerate db/roles.sql from src/admin/privilege_table.c
	cp $< db/roles.sql

check-roles: $(B)/roles.sql
	diff -u db/roles.sql $<

SDK_SOURCES := $(shell find src/sdk ! -name '*.pyc' ! -name __pycache__)

.PHONY: sdk
sdk: $(B)/sdk/complete ## build the applications' packages, in build/sdk

$(B)/sdk/complete: $(SDK_SOURCES) LICENSE
	@src/sdk/pack.sh $(@D)
	@touch $@

.PHONY: schema
schema: ## regenerate src/admin/schema_objects.sql from the migrations
	@python3 -B tests/tools/schema_objects.py

.PHONY: docs
docs: all ## regenerate the provider lists in src/doc
	@B=$(B) RECORD=1 pytest-3 -q tests/integration/docs/test_guides.py -k test_generated

.PHONY: screenshot
screenshot: all slow-deps ## regenerate the README's picture of the dashboard
	@tests/packages.sh pngquant
	@B=$(B) SCREENSHOT=$(B)/dashboard.png pytest-3 -q tests/integration/dashboard/test_browser.py -k test_screenshot
	pngquant --force --nofs --output src/doc/dashboard.png 128 $(B)/dashboard.png

$(B):
	mkdir -p $(B)

-include $(wildcard $(B)/*.d $(B)/*/*.d $(B)/*/*/*.d)

run: ## install dependencies, build, and run a local demo
	@tests/packages.sh $(if $(DATABASE_URL),$(PACKAGES:postgresql=postgresql-client),$(PACKAGES))
	@+$(SUBMAKE) all
	@tests/tools/demo.sh

.PHONY: shop
shop: ## install dependencies, build, and run the tutorial's shop
	@tests/packages.sh $(PACKAGES) php-cli php-sqlite3
	@+$(SUBMAKE) all sdk
	@tests/tools/shop.sh

# CLUSTER="--sites 200 move kill" adds a second cluster and a move; CLUSTER=--help lists the options.
.PHONY: run-cluster
run-cluster: deps ## run a Patroni cluster on loopback, kill its leader under load, and compare the events
	@+$(SUBMAKE) all
	@B=$(B) tests/tools/run-cluster.sh $(CLUSTER)

# SUITES narrows a run to these files or directories. Tests often wait, so there are more JOBS than cores. The slow
# tests get fewer, because many of them run a build or several servers.
PYTEST = pytest-3 -n $(or $(JOBS),6)

test test-long: JOBS ?= 8
test: test-programs ## install dependencies and run the quick tests (about three minutes)
	@B=$(B) $(PYTEST) -m 'not slow and not long' $(SUITES)

test-long: test-programs ## run the tests that take a CPU second or more, but need no further packages
	@B=$(B) $(PYTEST) -m 'long and not slow' $(SUITES)

test-slow: test-programs slow-deps ## run the slow tests: fault injection, web servers, browser, soak
	@+$(SUBMAKE) replays
	@B=$(B) $(PYTEST) -m slow $(SUITES)

test-all: test-programs slow-deps ## run all tests
	@+$(SUBMAKE) replays
	@B=$(B) $(PYTEST) $(SUITES)

# Installs the last commit, not the working tree.
test-boot: test-deps ## follow the guides on a clean Debian 13 with systemd and with sysvinit, and reboot it (root)
	@tests/packages.sh git mmdebstrap systemd-container python3-aiosmtpd
	@+$(SUBMAKE) all
	@B=$(B) BOOT_PACKAGES="$(PACKAGES) $(DEB_PACKAGES)" HANG_SECONDS=0 pytest-3 $(or $(SUITES),tests/integration/deploy/test_boot*.py)

slow-deps:
	@tests/packages.sh $(SLOW_PACKAGES)
	@python3 tests/lib/conda.py

test-programs: test-deps
	@+$(SUBMAKE) all faults sdk $(B)/tests $(B)/nomem

# Links libfcgi and json-c statically, because shared hosts often lack them.
hosting: all ## build for a host that has libcrypto and libpq, in build/hosting
	@mkdir -p $(B)/hosting
	$(CC) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce.fcgi $(B)/main/fcgi.o $(B)/hookonce.a -l:libfcgi.a $(HOSTING_LIBS)
	$(CC) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce $(B)/main/cli.o $(B)/hookonce.a $(HOSTING_LIBS)
	$(CC) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce-page.cgi $(B)/main/dashboard.o $(B)/hookonce.a -l:libfcgi.a $(HOSTING_LIBS)

# The archives' programs link against an older C library, and all others statically. In $(TARBALL), root.sh builds
# the sysroot, the C files adapt its libraries to the hosts, and pack.sh says which files go where.
# ARCHS=x86_64 builds only that architecture.
ARCHS = x86_64 aarch64
TARBALL = httpd-conf/packaging/tarball
DIST = $(abspath $(B)-dist)
WRAPPED = X509_STORE_load_file X509_STORE_load_file_ex SSL_new
CROSS_COMPILERS = $(subst _,-,$(patsubst %,gcc-%-linux-gnu,$(filter-out $(shell uname -m),$(ARCHS))))

dist: sdk ## build self-contained archives for x86-64 and arm64 Linux with glibc 2.17 or later
	@tests/packages.sh $(BUILD_PACKAGES) $(CROSS_COMPILERS) make dpkg-dev debian-archive-keyring mandoc libdeflate-tools
	@+set -e; for arch in $(ARCHS); do dir=$(DIST)/$$arch; \
		$(TARBALL)/root.sh $$dir/inside $$arch; \
		$(SUBMAKE) B=$$dir CC=$$dir/inside/cc OPT=-O2 PQ_CFLAGS= JSON_CFLAGS= CPPFLAGS="-include $$dir/inside/bundled.h" \
			SHIMS="glibc libpq openssl" LDFLAGS="-s -Wl,--no-eh-frame-hdr,--gc-sections $(WRAPPED:%=-Wl,--wrap=%)" \
			LIBS="-ljson-c -lcurl -lpq -lpgcommon -lpgport -lssl -lcrypto -ldl -lpthread" all; \
		$(TARBALL)/pack.sh $$dir $(B)/sdk; done

$(B)/hookonce.fcgi $(B)/hookonce $(B)/hookonce-page.cgi: $(SHIMS:%=$(B)/shims/%.o)

$(B)/shims/%.o: $(TARBALL)/%.c Makefile
	@mkdir -p $(@D)
	$(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

faults: $(B)-faults/hookonce.fcgi $(B)-faults/hookonce ## build with fault injection points, in build-faults

# Only the files that have such points are compiled again. The linker takes the others from the archive.
FAULT_OBJ := $(patsubst src/%.c,$(B)-faults/%.o,$(shell grep -l postgres/fault.h $(SOURCES)))

$(B)-faults/hookonce.fcgi: $(B)/main/fcgi.o
$(B)-faults/hookonce: $(B)/main/cli.o
$(B)-faults/hookonce.fcgi $(B)-faults/hookonce: $(FAULT_OBJ) $(B)/hookonce.a
	$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(B)/hookonce.a $(FCGI_LIBS) $(LIBS)

$(FAULT_OBJ): $(B)-faults/%.o: src/%.c Makefile | $(SQL_HEADERS)
	@mkdir -p $(@D)
	$(CC) $(ALL_CPPFLAGS) -DHOOKONCE_FAULTS $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

-include $(wildcard $(FAULT_OBJ:.o=.d))

unit: $(B)/tests ## run the unit tests (database tests need DATABASE_URL)
	$(B)/tests

.PHONY: asan-programs
asan-programs: test-deps
	@+$(SUBMAKE) B=build-asan OPT='-O1 -g' HARDEN='-fPIE' \
		SAN='-fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer' \
		all faults replays sdk build-asan/tests

# TESTS narrows the run. Here, quick includes the tests of make test-long.
ASAN_TESTS_quick = -m 'not slow'
ASAN_TESTS_slow = -m slow
asan: asan-programs $(if $(filter quick,$(TESTS)),,slow-deps) ## run all tests, or SUITES=tests/unit, under AddressSanitizer and UBSan
	@B=build-asan $(PYTEST) $(ASAN_TESTS_$(TESTS)) $(SUITES)

# PG="13 19" selects major versions, SUITES=tests/unit selects tests.
matrix: test-deps $(if $(filter slow all,$(TESTS)),slow-deps) ## run the database tests on each PostgreSQL major version from 13
	@+$(SUBMAKE) all $(B)/tests
	@B=$(B) SUITES="$(SUITES)" tests/tools/matrix.sh $(PG)

# SUITES selects other tests, and then installs what all quick tests need.
debian: ## build and test on the other Debian release, 12 or 13 (5 minutes)
	@tests/tools/debian.sh $(PACKAGES) $(if $(SUITES),$(TEST_PACKAGES),$(CORE_TEST_PACKAGES)) $(STYLE_PACKAGES)

# One part after the other, also with -j: two test runs would see each other's ports and processes.
HOST_PARTS = hosts-archive hosts-ubuntu-24.04 hosts-ubuntu-22.04
.PHONY: hosts $(HOST_PARTS)
hosts: ## test the archives on simulated hosts, and the source with Ubuntu's versions (root, micromamba)
	@+for part in $(HOST_PARTS); do $(SUBMAKE) $$part || exit; done

# HOSTS="Suexec or Arm64" selects classes of test_archive.py.
hosts-archive: test-deps
	@tests/packages.sh mmdebstrap busybox-static qemu-user-static python3-aiosmtpd
	@+$(SUBMAKE) all dist
	@B=$(B) pytest-3 tests/hosts -k "$(HOSTS)"

hosts-ubuntu-22.04 hosts-ubuntu-24.04: hosts-ubuntu-%: test-deps
	@+PYTHONPATH=tests/lib python3 -B tests/hosts/ubuntu.py $* $(B)-ubuntu-$*

# TIME in seconds; SEED reproduces a run.
soak: test-deps ## run random deliveries and crashes for an hour, then verify the ledger
	@+$(SUBMAKE) all
	@B=$(B) SOAK_SECONDS=$(or $(TIME),3600) SOAK_SEED=$(or $(SEED),0) HANG_SECONDS=0 pytest-3 -s -m slow tests/integration/receive/test_soak.py

FUZZ_TARGETS = $(filter-out input,$(basename $(notdir $(wildcard tests/fuzz/*.c))))

.PHONY: replays
replays: $(FUZZ_TARGETS:%=$(B)/replay_%)

# TIME in seconds for each target; what they find is kept in build-fuzz/corpus.
fuzz: test-deps ## fuzz the parsers of untrusted input
	@tests/packages.sh clang libclang-rt-14-dev
	@+$(SUBMAKE) B=build-fuzz CC=clang WERROR= OPT='-O1 -g' HARDEN=-fPIE \
		SAN='-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined' \
		$(FUZZ_TARGETS:%=build-fuzz/fuzz_%)
	@B=build-fuzz tests/fuzz/run.sh $(or $(TIME),60)

coverage: test-deps ## report line coverage of the fuzz corpus
	@tests/packages.sh clang libclang-rt-14-dev llvm-14
	@+$(SUBMAKE) B=build-cov CC=clang WERROR= OPT='-O1 -g' HARDEN=-fPIE \
		SAN='-fsanitize=fuzzer-no-link -fprofile-instr-generate -fcoverage-mapping' $(FUZZ_TARGETS:%=build-cov/fuzz_%)
	@B=build-cov tests/fuzz/run.sh 0

# MUTANTS="3 spool" selects by group number or by word.
mutants: test-deps slow-deps ## run mutation tests: breaking a guarantee must fail a test
	@+$(SUBMAKE) all $(B)/tests
	@python3 tests/tools/mutants.py $(B) $(MUTANTS)

# All allocations of a delivery fail, one after the other (tests/integration/receive/test_memory.py).
$(B)/nomem: tests/tools/nomem.c tests/fuzz/input.c $(B)/hookonce.a
	$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) \
		-Wl,--wrap=json_tokener_parse_ex -o $@ $^ $(LIBS)

$(B)/fuzz_%: tests/fuzz/%.c tests/fuzz/input.c tests/fuzz/input.h $(B)/hookonce.a
	$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -fsanitize=fuzzer -o $@ \
		$(filter %.c %.a,$^) $(FCGI_LIBS) $(LIBS)

$(B)/replay_%: tests/fuzz/%.c tests/fuzz/input.c tests/tools/replay.c tests/fuzz/input.h $(B)/hookonce.a
	$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $(filter %.c %.a,$^) $(FCGI_LIBS) $(LIBS)

# Compares throughput with pgbench and an empty responder: BENCH="--reps 1 --grow 0" is quick.
# BASELINE names the build directory of another version to compare with.
bench: test-deps ## run the benchmarks
	@tests/packages.sh gnuplot-nox
	@+$(SUBMAKE) all $(B)/load $(B)/delay $(B)/empty.fcgi $(B)/connect
	@B=$(B) python3 tests/bench/bench.py $(BENCH)
	@$(if $(BENCH),,B=$(B) python3 tests/bench/outbox.py)
	@$(if $(BENCH),,for name in workloads application apache cgi_forward idle backlog; do \
		B=$(B) python3 tests/bench/$$name.py $(BASELINE:%=--baseline %) || exit; done)
	@$(if $(BENCH),,B=$(B) pytest-3 -qs tests/bench/large_messages.py tests/bench/graph_batch.py)

$(B)/load: tests/bench/load.c $(call OBJ,$(addprefix common/,digest encode buf clock random))
	$(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $^ $(CRYPTO_LIBS)

$(B)/delay: tests/bench/delay.c
	$(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $^

$(B)/empty.fcgi: tests/bench/empty.c
	$(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS)

$(B)/connect: tests/bench/connect.c
	$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS) $(LIBS) -lpq

CHECKS = check-roles check-format check-headers check-layers check-man check-sql check-tidy check-paths check-scripts \
	check-mutants check-types check-php check-ruby check-javascript check-words

lint: lint-deps ## run the style checks and static analysis
	@+$(SUBMAKE) $(CHECKS)

# Word splitting is intentional (SC2046).
check-scripts:
	shellcheck -S warning -e SC2046 .ci/run tests/*.sh tests/*/*.sh httpd-conf/*.sh httpd-conf/*.init httpd-conf/cluster/*.sh httpd-conf/container/*.sh httpd-conf/packaging/*/*.sh \
		src/sdk/*.sh src/sdk/*/*.sh
	flake8

check-mutants:
	@B=$(B) PYTHONDONTWRITEBYTECODE=1 python3 tests/tools/mutants.py --check

# Django has no type stubs. The Python package is checked in the environment of tests/lib/conda.py, which has SQLAlchemy 2.
MYPY = mypy --strict --ignore-missing-imports --allow-subclassing-any
check-types: lint-deps
	$(MYPY) --cache-dir=build-mypy src/doc/examples/*.py db/examples/*.py httpd-conf/cluster/*.py
	python=$$(PYTHONPATH=tests/lib python3 -B -c 'import conda; print(conda.program("python"))') && \
		"$$python" -m $(MYPY) --cache-dir=build-mypy/sdk src/sdk/python/hookonce src/sdk/python/webhook_marks

# A one-file example both declares and runs code.
PHP_SOURCES = $(filter %.php,$(EXAMPLES) $(SDK_SOURCES)) httpd-conf/hookonce-check.php
check-php: lint-deps
	for f in $(PHP_SOURCES) httpd-conf/*.php tests/data/stacks/*.php; do php -l $$f || exit 1; done
	phpcs --standard=PSR12 --exclude=PSR1.Files.SideEffects $(PHP_SOURCES)

check-ruby: lint-deps
	rubocop --cache false --config tests/tools/rubocop.yml src/sdk/ruby tests/data/stacks/*.ru

check-javascript: lint-deps
	PYTHONPATH=tests/lib python3 -B tests/tools/eslint.py
	PYTHONPATH=tests/lib python3 -B tests/tools/tsc.py

lint-deps:
	@tests/packages.sh $(BUILD_PACKAGES) $(LINT_PACKAGES)

check-words:
	@python3 tests/tools/words.py

check-format:
	clang-format --dry-run --Werror $(SOURCES) $(HEADERS) $(TARBALL)/*.c tests/*/*.[ch] tests/unit/*/*.c

check-man:
	mandoc -T lint -W warning $(MAN)

# Parameters have names, except in the effects of users' handlers in C.
check-sql:
	@awk -v lint=1 -f src/postgres/statements.awk src/inbox/handler_invoice.sql $(filter-out src/inbox/handler_%,$(call in_src,sql))
	@python3 tests/tools/queue_sql.py db/schema.sql $(filter src/outbox/% src/admin/message% src/admin/backlog%,$(call in_src,sql))

# Every header compiles alone.
check-headers:
	@for h in $(HEADERS); do \
		$(CC) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) -std=c11 $(WARN) -x c -fsyntax-only $$h || exit 1; done

check-layers: $(B)/hookonce.a
	@tests/tools/layers.sh $< $(PARTS)

# clang-tidy also reports the warnings that make CC=clang would. Its analyzer is a sixth faster with huge pages.
check-tidy: $(B)/migrations.c
	cppcheck -q --std=c11 --error-exitcode=1 --inline-suppr --enable=warning,performance,portability \
		-Iinclude $(ALL_CPPFLAGS) -isrc/common/minimum_versions.c src $(TARBALL)
	@ls -S $(SOURCES) | GLIBC_TUNABLES=glibc.malloc.hugetlb=1 xargs -P $$(nproc) -n 4 sh -c 'clang-tidy --quiet --warnings-as-errors="*" "$$@" -- \
		$(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) -std=c11 $(WARN) $(CLANG_WARN) 2>/dev/null' clang-tidy

# GCC's static analyzer: leaks and use after free.
check-paths:
	@+$(SUBMAKE) B=build-paths CC=gcc OPT='-O1 -fanalyzer' all

# What is installed, as MODE:FILE:PLACE. Programs are copied; texts, which name /usr/local, get the folders' real names.
# httpd-conf is installed flat, without packaging/, and the migrations directly in db/; REAL_NAMES adjusts the paths in the guides.
UNITS = $(wildcard $(addprefix httpd-conf/systemd/*.,service socket timer target))
CONF_FILES = $(wildcard httpd-conf/*.* httpd-conf/systemd/* httpd-conf/monitoring/*)
GUIDES = $(sort $(shell find src/doc -type f ! -name '*.pyc'))
sdk_files = $(sort $(shell find $(B)/sdk/$(1) -type f 2>/dev/null))
CLUSTER_CODE = $(wildcard httpd-conf/cluster/*.py httpd-conf/cluster/*.sql)
PLACES = 755:$(B)/hookonce:$(PREFIX)/bin/hookonce 755:$(B)/hookonce.fcgi:$(FCGIDIR)/hookonce.fcgi \
	755:$(B)/hookonce-page.cgi:$(FCGIDIR)/hookonce-page.cgi \
	644:$(B)/hookonce.bash:$(PREFIX)/share/bash-completion/completions/hookonce \
	755:httpd-conf/cluster/hookonce-cluster.sh:$(PREFIX)/bin/hookonce-cluster \
	$(foreach f,$(CLUSTER_CODE),644:$(f):$(FCGIDIR)/cluster/$(notdir $(f))) \
	$(foreach f,$(filter-out $(CLUSTER_CODE) %/hookonce-cluster.sh,$(wildcard httpd-conf/cluster/*.*)),644:$(f):$(DOCDIR)/$(f)) \
	644:README.md:$(DOCDIR)/README.md \
	$(foreach f,$(GUIDES),644:$(f):$(f:src/doc/%=$(DOCDIR)/guides/%)) \
	$(foreach f,$(call sdk_files,examples),644:$(f):$(f:$(B)/sdk/%=$(DOCDIR)/guides/%)) \
	$(foreach f,$(call sdk_files,packages),644:$(f):$(SDKDIR)/$(notdir $(f))) \
	$(foreach f,$(MAN),644:$(f):$(MANDIR)/man$(subst .,,$(suffix $(f)))/$(notdir $(f))) \
	$(foreach f,$(wildcard db/*.sql db/examples/*.sql) db/README.md,644:$(f):$(DOCDIR)/$(f)) \
	$(foreach f,$(MIGRATIONS),644:$(f):$(DOCDIR)/db/$(notdir $(f))) \
	755:db/examples/mail.py:$(DOCDIR)/db/examples/mail.py \
	$(foreach f,$(CONF_FILES),644:$(f):$(DOCDIR)/httpd-conf/$(notdir $(f))) \
	755:httpd-conf/spawn-fcgi.sh:$(FCGIDIR)/spawn-fcgi.sh \
	$(foreach f,$(UNITS),644:$(f):$(UNITDIR)/$(notdir $(f))) \
	644:httpd-conf/systemd/hookonce.sysusers:$(SYSUSERSDIR)/hookonce.conf
REAL_NAMES = sed -f httpd-conf/packaging/guide-links.sed \
	-e 's|/usr/local/lib/hookonce|@F@|g; s|/usr/local/share/doc/hookonce|@D@|g; s|/usr/local/share/hookonce/sdk|@S@|g; s|/usr/local|$(PREFIX)|g; \
	s|@F@|$(FCGIDIR)|g; s|@D@|$(DOCDIR)|g; s|@S@|$(SDKDIR)|g; s|=/usr/bin:/usr/bin:|=/usr/bin:|; \
	s|httpd-conf/systemd/|httpd-conf/|g; s|httpd-conf/monitoring/|httpd-conf/|g; s|src/doc/|guides/|g'

# Bash completion, generated from the command table.
$(B)/hookonce.bash: $(B)/hookonce
	$< completion >$@

# What sudo make had to build goes to the owner of the checkout, who could otherwise neither rebuild nor remove it.
RESTORE_OWNER = $(if $(filter $(CURDIR)/%,$(abspath $(B))),chown -fhR --from=0 --reference=. $(B) || true)

# Each file is replaced in one step: web servers start the programs meanwhile. Releases up to 1.4 had their guides directly in guides/.
install: all sdk $(B)/hookonce.bash ## install under $(DESTDIR)$(PREFIX)
	@$(RESTORE_OWNER)
	@rm -f $(DESTDIR)$(DOCDIR)/guides/*.md
	@set -e; for place in $(PLACES); do \
		mode=$${place%%:*}; to=$(DESTDIR)$${place##*:}; from=$${place#*:}; from=$${from%:*}; \
		case $$from in $(B)/*) install -D -m $$mode $$from $$to.new ;; \
		*) $(REAL_NAMES) $$from | install -D -m $$mode /dev/stdin $$to.new ;; esac; \
		mv -f $$to.new $$to; done
	@echo "installed below $(DESTDIR)$(PREFIX); next: sudo hookonce setup, or after an upgrade, $(DOCDIR)/guides/releases/upgrading.md"

uninstall: sdk ## remove the installed files (use the same PREFIX)
	@$(RESTORE_OWNER)
	@for place in $(PLACES); do rm -f $(DESTDIR)$${place##*:}; done
	@find $(DESTDIR)$(DOCDIR)/guides -type d -empty -delete 2>/dev/null || true
	@for folder in $(DOCDIR)/db/examples $(DOCDIR)/db $(FCGIDIR)/cluster $(DOCDIR)/httpd-conf/cluster $(DOCDIR)/httpd-conf $(DOCDIR) $(FCGIDIR) \
		$(SDKDIR) $(PREFIX)/share/hookonce; do \
		rmdir $(DESTDIR)$$folder 2>/dev/null || true; done

deb: ## build a Debian package, in build/deb
	@tests/packages.sh $(DEB_PACKAGES)
	@httpd-conf/packaging/debian/build.sh $(B)/deb

deps: ## install the build dependencies, PostgreSQL, a web server if there is none, and spawn-fcgi without systemd
	@tests/packages.sh $(BUILD_PACKAGES) postgresql httpd $(if $(wildcard /run/systemd/system),,$(INIT_PACKAGES))

test-deps: ## install what make test needs
	@tests/packages.sh $(PACKAGES) $(TEST_PACKAGES)

clean: ## remove the build directories
	rm -rf build build-*

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1|\2/p' $(MAKEFILE_LIST) | \
		awk -F'|' '{ printf "%-20s %s\n", $$1, $$2 }'
