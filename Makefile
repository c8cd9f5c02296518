# Builds, packages and installs hookonce. Tests, benchmarks and lint are in tests/tests.mk. make help lists the targets.

# Where make install puts things; DESTDIR is for packagers.
PREFIX ?= /usr/local
DESTDIR ?=
FCGIDIR ?= $(PREFIX)/lib/hookonce
SDKDIR ?= $(PREFIX)/share/hookonce/sdk
DOCDIR ?= $(PREFIX)/share/doc/hookonce
MANDIR ?= $(PREFIX)/share/man
UNITDIR ?= $(PREFIX)/lib/systemd/system
SYSUSERSDIR ?= $(PREFIX)/lib/sysusers.d

# Build variables: CC, OPT, B, V=1 (to print the commands); and CPPFLAGS, CFLAGS and LDFLAGS, which are
# appended to the defaults.
ifeq ($(origin CC),default)
CC = gcc
endif
OPT = -O2 -g
# C23, under the name that the distributions' compilers also know. They build the package, the archives and the container.
STD = -std=c2x
# A newer compiler's or library's warning must not stop a user's build, so only .ci/run and make lint set this to -Werror.
WERROR ?=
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
FCGI_LIBS = -lfcgi

ALL_CPPFLAGS = -Iinclude -Isrc -I$(B) -D_DEFAULT_SOURCE $(CPPFLAGS)
ALL_CFLAGS = $(STD) $(OPT) $(WARN) $(HARDEN) $(SAN) $(CFLAGS)
ALL_LDFLAGS = $(HARDEN_LD) $(SAN) $(LDFLAGS)
HOSTING_LIBS = -l:libjson-c.a $(CRYPTO_LIBS)
LIBS = $(JSON_LIBS) $(CRYPTO_LIBS)

# The parts of the source, lowest first: a file includes headers of its own part or of one before it (make check-layers).
PARTS = common postgres http provider conf inbox spool worker stats sites responder outbox reconcile admin cli command dashboard main

# All but the three mains go into one archive, from which each program takes what it uses. Objects mirror src/.
MAINS = main/fcgi main/cli main/dashboard
in_src = $(filter-out src/doc/% src/sdk/%,$(sort $(wildcard src/*/*.$(1) src/*/*/*.$(1))))
SOURCES = $(call in_src,c)
HEADERS = $(wildcard include/*/*.h) $(call in_src,h)
MODULES = $(filter-out $(MAINS) postgres/fault,$(SOURCES:src/%.c=%))
# These files become C strings, and each .sql file also a header.
EMBEDDED = $(patsubst src/%,%,$(call in_src,css) src/command/serve/lighttpd.conf src/command/backup/programs.sh)
STATEMENTS = $(patsubst src/%,%,$(call in_src,sql))
SQL_HEADERS := $(STATEMENTS:%=$(B)/%.h) $(B)/sql_parts.h
C_STRING = sed 's/[\\"?]/\\&/g; s/^/     "/; s/$$/\\n"/'
MAN = src/man/hookonce.1 src/man/hookonce.conf.5 src/man/hookonce.fcgi.8 src/man/hookonce-page.cgi.8 \
	src/man/hookonce-cluster.8
PRESETS = $(addsuffix .conf,$(sort $(basename $(wildcard src/conf/presets/*.conf))))
SAMPLES = $(sort $(wildcard src/command/send/samples/*.txt))
MIGRATIONS = $(sort $(wildcard db/migrations/0*.sql))

# Debian's packages, by what uses them.
BUILD_PACKAGES = gcc libc6-dev pkg-config libfcgi-dev libpq-dev libssl-dev libjson-c-dev libcurl4-openssl-dev
PACKAGES = $(BUILD_PACKAGES) ca-certificates postgresql lighttpd sqlite3
# What takes the place of systemd.
INIT_PACKAGES = spawn-fcgi multiwatch cron
DEB_PACKAGES = $(BUILD_PACKAGES) build-essential debhelper fakeroot lintian

# $(call show,STEP) begins a recipe's line. It prints a short line instead of the command, and nothing under make -s.
VERBOSE = $(filter 1,$(V))
SILENT := $(findstring s,$(firstword -$(MAKEFLAGS)))
QUIET = $(if $(VERBOSE),,@)
show = $(QUIET)$(if $(VERBOSE)$(SILENT),,$(info $(1) $@))
COMPILE = $(call show,compile)$(CC)
LINK = $(call show,link)$(CC)

# Targets that first install packages then build on every core, unless -j says otherwise.
SUBMAKE = $(MAKE) --no-print-directory $(if $(VERBOSE),,-s) $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc))

OBJ = $(patsubst %,$(B)/%.o,$(1))

# make splits a path at its spaces, and a recipe would then write or delete elsewhere.
refuse_space = $(foreach name,$(1),$(if $(word 2,$($(name))),$(error make $@ needs a path without spaces, but $(name) is "$($(name))")))

.PHONY: all run hosting dist server install uninstall deb release deps clean help
.DELETE_ON_ERROR:
# No built-in rule is used, and searching them for every file takes most of an up-to-date build's time.
MAKEFLAGS += --no-builtin-rules

##@ Build

all: $(B)/hookonce.fcgi $(B)/hookonce $(B)/hookonce-page.cgi $(B)/999_code.sql ## build the programs

# The front must work as a single file, so it gets a copy of the code with which hookonce.php starts a program.
$(B)/hookonce-front.php: httpd-conf/packaging/front.in.php httpd-conf/hookonce.php | $(B)
	$(call show,generate){ sed '/@PROGRAMS@/d' $<; sed -n '/--- Starting a program/,/--- Serving the request/p' httpd-conf/hookonce.php | head -n -2; } > $@

$(B)/hookonce.fcgi: $(B)/main/fcgi.o $(B)/hookonce.a
	$(LINK) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS) $(LIBS)

$(B)/hookonce: $(B)/main/cli.o $(B)/hookonce.a
	$(LINK) $(ALL_LDFLAGS) -o $@ $^ $(LIBS)

$(B)/hookonce-page.cgi: $(B)/main/dashboard.o $(B)/hookonce.a
	$(LINK) $(ALL_LDFLAGS) -o $@ $^ $(FCGI_LIBS) $(LIBS)

$(B)/hookonce.a: $(call OBJ,$(MODULES) $(EMBEDDED) $(STATEMENTS) migrations schema_code schema_objects presets samples)
	$(call show,archive)rm -f $@ && ar rcsT $@ $^

$(call OBJ,$(EMBEDDED)): $(B)/%.o: src/% src/common/embed.awk Makefile
	@mkdir -p $(@D)
	$(QUIET)awk -f src/common/embed.awk $< > $(@:.o=.c)
	$(COMPILE) $(ALL_CFLAGS) -c -o $@ $(@:.o=.c)

$(B)/%.sql.c $(B)/%.sql.h: src/%.sql src/postgres/statements.awk
	@mkdir -p $(@D)
	$(QUIET)awk -f src/postgres/statements.awk -v out=$(B) $<

$(call OBJ,$(STATEMENTS)): %.o: %.c Makefile
	$(COMPILE) -Iinclude $(ALL_CFLAGS) -c -o $@ $<

$(B)/sql_parts.h: src/postgres/statements.awk $(STATEMENTS:%=src/%) | $(B)
	$(QUIET)awk -v table=$@ -f $^

# Before the first compilation, nothing says which of these headers a file includes.
$(call OBJ,$(MAINS) $(MODULES) migrations presets samples): | $(SQL_HEADERS)

# A library that is too old stops the build before it causes other errors.
$(call OBJ,$(MAINS) $(filter-out common/minimum_versions,$(MODULES)) migrations presets samples): | $(B)/common/minimum_versions.o

# A user's handler may include a header by its bare name.
$(B)/inbox/handler_%.o: ALL_CPPFLAGS += $(PARTS:%=-iquote include/%)

$(B)/%.o: src/%.c Makefile
	@mkdir -p $(@D)
	$(COMPILE) $(ALL_CPPFLAGS) $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

$(B)/presets.c: src/conf/preset_table.awk src/conf/presets $(PRESETS) include/conf/preset.h | $(B)
	$(QUIET)awk -f $< $(PRESETS) > $@

$(B)/samples.c: src/command/send/sample_table.awk src/command/send/samples $(SAMPLES) src/command/send/sample.h | $(B)
	$(QUIET)awk -f $< $(SAMPLES) > $@

$(B)/migrations.o $(B)/presets.o $(B)/samples.o: %.o: %.c
	$(COMPILE) $(ALL_CPPFLAGS) -iquote src $(PQ_CFLAGS) $(JSON_CFLAGS) $(ALL_CFLAGS) -c -o $@ $<

# The migrations as C strings.
$(B)/migrations.c: $(MIGRATIONS) Makefile | $(B)
	$(QUIET){ echo '#include "admin/schema.h"'; echo 'const struct migration migrations[] = {'; \
	for f in $(MIGRATIONS); do n=$${f##*/}; \
		echo "    {1$${n%%_*} - 1000, \"$$n\","; $(C_STRING) $$f; echo "    },"; done; \
	echo '};'; echo 'const size_t migrations_count = ARRAY_LEN(migrations);'; } > $@

# The functions and views of db/schema.sql: the script that follows the migrations, and the list that a repair compares with.
SCHEMA_CODE = awk -f src/admin/schema_code.awk -v make=$(1)
SCHEMA_SOURCES = db/schema.sql $(addprefix src/admin/schema_,code.awk code.sql.in objects.sql.in released.txt) Makefile

$(B)/999_code.sql: $(SCHEMA_SOURCES) | $(B)
	$(call show,generate)$(call SCHEMA_CODE,code) > $@

$(B)/schema_objects.sql: $(SCHEMA_SOURCES) | $(B)
	$(call show,generate)$(call SCHEMA_CODE,objects) > $@

$(B)/schema_code.o: $(B)/999_code.sql
$(B)/schema_objects.o: $(B)/schema_objects.sql
$(B)/schema_code.o $(B)/schema_objects.o: $(B)/%.o:
	$(QUIET){ echo 'const char $*_sql[] ='; $(C_STRING) $<; echo ';'; } > $(@:.o=.c)
	$(COMPILE) $(ALL_CFLAGS) -c -o $@ $(@:.o=.c)

SDK_SOURCES := $(shell find src/sdk ! -name '*.pyc' ! -name __pycache__)

.PHONY: sdk version
version: ## copy the version from include/common/version.h into the libraries, and record the release's SQL functions and views
	@src/sdk/version.sh --write
	@src/admin/schema_release.sh

sdk: $(B)/sdk/complete ## build the applications' packages, in build/sdk

$(B)/sdk/complete: $(SDK_SOURCES) LICENSE include/common/version.h
	@src/sdk/pack.sh $(@D)
	@touch $@

clean: ## remove the build directories
	rm -rf build build-*

$(B):
	@mkdir -p $(B)

# The rules of a .sql file that no longer exists are left out: they would try to make its header again.
-include $(filter-out %.sql.d,$(wildcard $(B)/*.d $(B)/*/*.d $(B)/*/*/*.d)) $(wildcard $(STATEMENTS:%=$(B)/%.d))

##@ Package

# Links libfcgi and json-c statically, because shared hosts often lack them.
hosting: all ## build for a host that has libcrypto and libpq, in build/hosting
	@mkdir -p $(B)/hosting
	$(LINK) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce.fcgi $(B)/main/fcgi.o $(B)/hookonce.a -l:libfcgi.a $(HOSTING_LIBS)
	$(LINK) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce $(B)/main/cli.o $(B)/hookonce.a $(HOSTING_LIBS)
	$(LINK) $(ALL_LDFLAGS) -o $(B)/hosting/hookonce-page.cgi $(B)/main/dashboard.o $(B)/hookonce.a -l:libfcgi.a $(HOSTING_LIBS)

# The archives' programs link against an older C library, and all others statically. In $(TARBALL), root.sh builds
# the sysroot, the C files adapt its libraries to the hosts, and pack.sh says which files go where.
# -Os keeps each program under the usual upload limit, 8 MiB. ARCHS=x86_64 builds only that architecture.
# DIST_ALSO names further programs to link in the same way, for a benchmark.
ARCHS = x86_64 aarch64
TARBALL = httpd-conf/packaging/tarball
DIST = $(abspath $(B)-dist)
WRAPPED = X509_STORE_load_file X509_STORE_load_file_ex SSL_new scram_SaltedPassword
CROSS_COMPILERS = $(subst _,-,$(patsubst %,gcc-%-linux-gnu,$(filter-out $(shell uname -m),$(ARCHS))))

dist: sdk ## build self-contained archives for x86-64 and arm64 Linux with glibc 2.17 or later
	$(call refuse_space,DIST)
	@tests/packages.sh $(BUILD_PACKAGES) $(CROSS_COMPILERS) make dpkg-dev debian-archive-keyring mandoc
	@+set -e; for arch in $(ARCHS); do dir=$(DIST)/$$arch; \
		$(TARBALL)/root.sh $$dir/inside $$arch; \
		$(SUBMAKE) B=$$dir CC=$$dir/inside/cc OPT=-Os PQ_CFLAGS= JSON_CFLAGS= CPPFLAGS="-include $$dir/inside/bundled.h" \
			SHIMS="glibc libpq openssl" LDFLAGS="-s -Wl,--no-eh-frame-hdr,--gc-sections $(WRAPPED:%=-Wl,--wrap=%)" \
			LIBS="-ljson-c -lcurl -lpq -lpgcommon -lpgport -lssl -lcrypto -ldl -lpthread" all $$dir/hookonce-front.php $(DIST_ALSO:%=$$dir/%); \
		$(TARBALL)/pack.sh $$dir $(B)/sdk; done

$(B)/hookonce.fcgi $(B)/hookonce $(B)/hookonce-page.cgi: $(SHIMS:%=$(B)/shims/%.o)

$(B)/shims/%.o: $(TARBALL)/%.c Makefile
	@mkdir -p $(@D)
	$(COMPILE) $(ALL_CPPFLAGS) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

server: dist ## build the archives' programs into bundles that root installs on a server
	@rm -rf $(DIST)/stage
	@+$(SUBMAKE) install PREFIX=/usr/local DESTDIR=$(DIST)/stage >/dev/null
	@set -e; for arch in $(ARCHS); do $(TARBALL)/server.sh $(DIST)/stage $(DIST)/$$arch; done

deb: ## build a Debian package, in build/deb
	@tests/packages.sh $(DEB_PACKAGES)
	@httpd-conf/packaging/debian/build.sh $(B)/deb

# SHA256SUMS is written last, so a directory that has it is complete.
release: ## build all files of a release from the last commit, in build/release
	@rm -rf $(B)/release
	@httpd-conf/packaging/source.sh $(B)/release
	@+$(SUBMAKE) server
	@+$(SUBMAKE) deb
	@cp $(ARCHS:%=$(DIST)/hookonce-*[0-9]*-linux-%.tar.gz) $(B)/deb/hookonce_*.deb $(B)/sdk/packages/* $(B)/release
	@cd $(B)/release && sha256sum -- * >SHA256SUMS && ls -1 "$$PWD"/*

##@ Install and try out

# What is installed, as MODE:FILE:PLACE. Programs are copied; texts, which name /usr/local, get the folders' real names.
# httpd-conf is installed flat, without packaging/, and the migrations directly in db/; REAL_NAMES adjusts the paths in the guides.
UNITS = $(wildcard $(addprefix httpd-conf/systemd/*.,service socket timer target))
CONF_FILES = $(wildcard httpd-conf/*.* httpd-conf/systemd/* httpd-conf/monitoring/*)
GUIDES = $(sort $(shell find src/doc -type f ! -name '*.pyc'))
SDK_PAGES = $(wildcard src/sdk/*.md src/sdk/*/*.md)
sdk_files = $(sort $(shell find $(B)/sdk/$(1) -type f 2>/dev/null))
SVDIR = $(PREFIX)/share/hookonce/sv
SERVICES = $(notdir $(wildcard httpd-conf/sv/hookonce-*))
CLUSTER_CODE = $(wildcard httpd-conf/cluster/*.py httpd-conf/cluster/*.sql)
PLACES = 755:$(B)/hookonce:$(PREFIX)/bin/hookonce 755:$(B)/hookonce.fcgi:$(FCGIDIR)/hookonce.fcgi \
	755:$(B)/hookonce-page.cgi:$(FCGIDIR)/hookonce-page.cgi \
	644:$(B)/hookonce-front.php:$(PREFIX)/share/hookonce/hookonce-front.php \
	644:$(B)/hookonce.bash:$(PREFIX)/share/bash-completion/completions/hookonce \
	755:httpd-conf/cluster/hookonce-cluster.sh:$(PREFIX)/bin/hookonce-cluster \
	$(foreach f,$(CLUSTER_CODE),644:$(f):$(FCGIDIR)/cluster/$(notdir $(f))) \
	$(foreach f,$(filter-out $(CLUSTER_CODE) %/hookonce-cluster.sh,$(wildcard httpd-conf/cluster/*.*)),644:$(f):$(DOCDIR)/$(f)) \
	644:README.md:$(DOCDIR)/README.md \
	$(foreach f,$(GUIDES),644:$(f):$(f:src/doc/%=$(DOCDIR)/guides/%)) \
	$(foreach f,$(SDK_PAGES),644:$(f):$(f:src/%=$(DOCDIR)/%)) \
	$(foreach f,$(call sdk_files,examples),644:$(f):$(f:$(B)/sdk/%=$(DOCDIR)/guides/%)) \
	$(foreach f,$(call sdk_files,packages),644:$(f):$(SDKDIR)/$(notdir $(f))) \
	$(foreach f,$(MAN),644:$(f):$(MANDIR)/man$(subst .,,$(suffix $(f)))/$(notdir $(f))) \
	$(foreach f,$(wildcard db/*.sql db/examples/*.sql) db/README.md,644:$(f):$(DOCDIR)/$(f)) \
	$(foreach f,$(MIGRATIONS) $(B)/999_code.sql,644:$(f):$(DOCDIR)/db/$(notdir $(f))) \
	$(foreach f,$(wildcard db/examples/*.py),755:$(f):$(DOCDIR)/$(f)) \
	$(foreach f,$(CONF_FILES),644:$(f):$(DOCDIR)/httpd-conf/$(notdir $(f))) \
	755:httpd-conf/hookonce-page-login.cgi:$(FCGIDIR)/hookonce-page-login.cgi \
	755:httpd-conf/spawn-fcgi.sh:$(FCGIDIR)/spawn-fcgi.sh \
	755:httpd-conf/sv/run-part.sh:$(FCGIDIR)/run-part.sh \
	$(foreach s,$(SERVICES),755:httpd-conf/sv/$(s)/run:$(SVDIR)/$(s)/run 755:httpd-conf/sv/log.sh:$(SVDIR)/$(s)/log/run) \
	$(foreach s,responder dashboard,755:httpd-conf/sv/reload.sh:$(SVDIR)/hookonce-$(s)/control/h) \
	$(foreach f,$(UNITS),644:$(f):$(UNITDIR)/$(notdir $(f))) \
	644:httpd-conf/systemd/hookonce.sysusers:$(SYSUSERSDIR)/hookonce.conf
REAL_NAMES = sed -f httpd-conf/packaging/guide-links.sed \
	-e 's|/usr/local/lib/hookonce|@F@|g; s|/usr/local/share/doc/hookonce|@D@|g; s|/usr/local/share/hookonce/sdk|@S@|g; s|/usr/local|$(PREFIX)|g; \
	s|@F@|$(FCGIDIR)|g; s|@D@|$(DOCDIR)|g; s|@S@|$(SDKDIR)|g; s|=/usr/bin:/usr/bin:|=/usr/bin:|; \
	s|httpd-conf/systemd/|httpd-conf/|g; s|httpd-conf/monitoring/|httpd-conf/|g; s|src/doc/|guides/|g'

# Bash completion, generated from the command table.
$(B)/hookonce.bash: $(B)/hookonce
	$(call show,generate)$< completion >$@

# What sudo make had to build goes to the owner of the checkout, who could otherwise neither rebuild nor remove it.
RESTORE_OWNER = $(if $(filter $(CURDIR)/%,$(abspath $(B))),chown -fhR --from=0 --reference=. $(B) || true)

# DESTDIR as one word for the shell: a package's is below the checkout, whose path may have spaces.
STAGE = '$(subst ','\'',$(patsubst ~/%,$(HOME)/%,$(DESTDIR)))'
INSTALL_DIRS = PREFIX FCGIDIR SDKDIR DOCDIR MANDIR UNITDIR SYSUSERSDIR

# Each file is replaced in one step: web servers start the programs meanwhile. Pages that only an earlier release had are removed.
# Earlier releases' packages stay, because an application's build may name them.
install: all sdk $(B)/hookonce.bash $(B)/hookonce-front.php ## install under $(DESTDIR)$(PREFIX)
	$(call refuse_space,$(INSTALL_DIRS))
	@$(RESTORE_OWNER)
	@rm -f $(STAGE)$(DOCDIR)/guides/*.md $(STAGE)$(DOCDIR)/guides/*/*.md
	@set -e; for place in $(PLACES); do \
		mode=$${place%%:*}; to=$(STAGE)$${place##*:}; from=$${place#*:}; from=$${from%:*}; \
		case $$from in $(B)/*) install -D -m $$mode $$from "$$to.new" ;; \
		*) $(REAL_NAMES) $$from | install -D -m $$mode /dev/stdin "$$to.new" ;; esac; \
		mv -f "$$to.new" "$$to"; done
	@echo installed below $(STAGE)"$(PREFIX); next: sudo hookonce setup, or after an upgrade, $(DOCDIR)/guides/deploy/upgrading.md"

uninstall: sdk ## remove the installed files (use the same PREFIX)
	$(call refuse_space,$(INSTALL_DIRS))
	@$(RESTORE_OWNER)
	@for place in $(PLACES); do rm -f $(STAGE)$${place##*:}; done
	@rm -f $(STAGE)$(SDKDIR)/hookonce-*[0-9].[0-9]*
	@find $(STAGE)$(DOCDIR)/guides $(STAGE)$(DOCDIR)/sdk $(STAGE)$(SVDIR) -type d -empty -delete 2>/dev/null || true
	@for folder in $(DOCDIR)/db/examples $(DOCDIR)/db $(FCGIDIR)/cluster $(DOCDIR)/httpd-conf/cluster $(DOCDIR)/httpd-conf $(DOCDIR) $(FCGIDIR) \
		$(SDKDIR) $(PREFIX)/share/hookonce; do \
		rmdir $(STAGE)$$folder 2>/dev/null || true; done

# lighttpd's unit and the run scripts reload with kill and pkill, which procps provides.
deps: ## install the build dependencies, PostgreSQL, a web server if there is none, and spawn-fcgi without systemd
	@tests/packages.sh $(BUILD_PACKAGES) ca-certificates procps postgresql httpd $(if $(wildcard /run/systemd/system),,$(INIT_PACKAGES))

run: ## install dependencies, build, and run a local demo
	@tests/packages.sh $(if $(DATABASE_URL),$(PACKAGES:postgresql=postgresql-client),$(PACKAGES))
	@+$(SUBMAKE) all
	@tests/tools/demo.sh

.PHONY: shop
shop: ## install dependencies, build, and run the tutorial's shop
	@tests/packages.sh $(PACKAGES) php-cli php-sqlite3
	@+$(SUBMAKE) all sdk
	@tests/tools/shop.sh

# The sources of the Debian package and of the container image have no tests.
-include tests/tests.mk

# Lists each target that has a "##" comment, below the "##@" heading that precedes it. The three most common come first.
help:
	@awk -F ':.*## ' '/^##@ / { rest = rest "\n" substr($$0, 5) "\n" } \
		/^[a-z-]+:.*## / { line[$$1] = sprintf("  make %-14s %s\n", $$1, $$2); if ($$1 !~ /^(run|test|install)$$/) rest = rest line[$$1] } \
		END { printf "Start here\n%s", line["run"] line["test"] line["install"] rest }' Makefile $(wildcard tests/tests.mk)
