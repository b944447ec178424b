# `make run` and `make check` do all set-up on a fresh Debian 12 or 13, as root or with sudo. Elsewhere they use the installed
# libraries, or else those of conda-forge: see scripts/choose-libraries. LIBRARIES=conda overrides its choice.
#   run      install what is missing, build, walk through the clustering guide on live data
#   check    the short tests, on the build of `make run`; `make test` is another name for it
#   check-all   what CI runs: `make check`, then `make check-rest` with sanitizers, linters, browsers and other servers
#            `make check STRICT=1` is another name for it
#   soak     the long forms, fresh seeds, fuzzing, ThreadSanitizer (hours)
#   soak-release   its form for a release, with fewer seeds and without the tests of check-all (planned for 100 minutes)
#            tests/steps.py lists the steps of these four; `scripts/run-tests --help` says how to run some of them
#   build    the release build in build/release         bench   the benchmarks
#   bench-check   instruction counts of fixed work against the committed ones
#   fuzz     the fuzz targets, FUZZ_SECONDS each (15)   lint, docs (generated pages, screenshots), format
#   dist     an archive in build/ for any Linux with glibc 2.28 or later; it needs micromamba, mamba or conda
#            UPDATE=1 first replaces its libraries by the newest ones
#   install  programs, man pages, unit.. below PREFIX (/usr/local) in DESTDIR      deb   a Debian package in build/
#            ARCH=arm64 for another processor, in a container: some libraries can be installed for one processor at a time
SHELL = /bin/bash
RELEASE = build/release
# For `run` and `check`: assertions, no sanitizers, little optimisation and none at link time. `make soak` tests the release build itself.
PLAIN = build/plain
DEBUG = build/debug
# For the simulators and judges of `make soak`: optimised, but with the assertions that the release lacks.
ASSERTIONS = build/assertions
DIST = build/dist
FORGE = build/forge/env
FUZZ = build/fuzz
FUZZ_SECONDS ?= 15
PREFIX ?= /usr/local
DESTDIR ?=
# The caches of the compiler, npm and the linters. Clones can share a folder.
export KAP_CACHE ?= $(CURDIR)/build/cache
export CCACHE_DIR ?= $(KAP_CACHE)/ccache
export CCACHE_NOHASHDIR = 1
export CCACHE_DEPEND = 1
export npm_config_cache ?= $(KAP_CACHE)/npm
export PATH := $(CURDIR)/build/servers/usr/bin:$(PATH)

# The other goals need Debian's packages.
ifeq ($(filter-out run check test,$(or $(MAKECMDGOALS),build))$(filter-out 0,$(STRICT)),)
LIBRARIES := $(shell scripts/choose-libraries $(if $(filter-out run,$(MAKECMDGOALS)),check,run))
$(if $(filter system debian conda,$(LIBRARIES)),,$(error No source of libraries: neither system, debian nor conda))
endif
ifeq ($(LIBRARIES),conda)
PLAIN = build/forge-plain
export PATH := $(CURDIR)/$(FORGE)/bin:$(PATH)
endif

.PHONY: run check test check-all check-short check-rest soak soak-release build debug bench bench-check fuzz lint docs format install dist deb clean
.PHONY: setup setup-conda setup-check setup-all setup-soak
.NOTPARALLEL:
.DEFAULT_GOAL := build

ifeq ($(LIBRARIES),conda)
setup setup-check: setup-conda
else ifneq ($(LIBRARIES),system)
setup:
	@scripts/install-packages run
setup-check:
	@scripts/install-packages check
endif
setup-conda:
	@scripts/install-conda $(if $(filter-out 0,$(UPDATE)),--update)
# The console's packages for lint are installed before any build. A later installation would make the builds link the server
# again while tests run it.
setup-all:
	@scripts/install-packages all
	@node web/build.mjs --install --all
setup-soak: setup-all
	@scripts/install-packages soak

# $(call configure,OPTIONS) sets up the folder of the target. Meson's output is shown only if it fails.
configure = @echo "== Configuring $(@D)"; said=$$(meson setup $(@D) $(1) 2>&1) || { tail -n 20 <<<"$$said"; exit 1; }
comma = ,
$(RELEASE)/build.ninja:
	$(call configure,--buildtype=release -Db_lto=true -Dtests=false)
$(PLAIN)/build.ninja:
	$(call configure,-Ddebug=false -Doptimization=1 -Dtests=false)
$(DIST)/build.ninja:
	$(call configure,-Ddebug=false -Doptimization=2 -Db_ndebug=true -Dtests=false -Dconsole=enabled)
$(ASSERTIONS)/build.ninja:
	$(call configure,-Ddebug=false -Doptimization=2)
$(DEBUG)/build.ninja:
	$(call configure,-Dwerror=true -Ddebug=true -Doptimization=1 -Db_sanitize=address$(comma)undefined -Db_lundef=false -Ddefault_library=shared)
# A build that was configured before the test tools were installed has to look for them again.
$(PLAIN)/has-tests: Makefile | $(PLAIN)/build.ninja
	$(call configure,--reconfigure -Dtests=true -Db_ndebug=false)
	@touch $@
build/%/has-test-tools: | build/%/build.ninja
	$(call configure,--reconfigure)
	@touch $@

build: setup $(RELEASE)/build.ninja
	@echo "== The release build ends with link-time optimisation, which takes some minutes"
	@scripts/compile $(RELEASE) programs
debug: setup-all $(DEBUG)/build.ninja
	@scripts/compile $(DEBUG)

run: setup $(PLAIN)/build.ninja
	@scripts/compile $(PLAIN) programs
	@mkdir -p build/tour
	@TMPDIR="$(CURDIR)/build/tour" scripts/walk $(PLAIN)

check test: check-short $(if $(filter-out 0,$(STRICT)),check-rest)
check-all: check-short check-rest
check-short: setup-check $(PLAIN)/has-tests
	@scripts/run-tests check $(DEBUG) $(PLAIN)
check-rest: bench-check $(PLAIN)/has-tests $(PLAIN)/has-test-tools $(DEBUG)/build.ninja
	@STRICT=1 scripts/run-tests check-rest $(DEBUG) $(PLAIN)
soak soak-release: setup-soak debug $(RELEASE)/has-test-tools $(ASSERTIONS)/has-test-tools
	@scripts/run-tests $@ $(DEBUG) $(RELEASE) $(if $(filter-out 0,$(CONTINUE)),--continue)

# With REFERENCE, the kapacitord of Kapacitor 1.5.7, it writes bench/RESULTS.md.
bench: build $(if $(REFERENCE),setup-soak)
	@scripts/compile $(RELEASE)
	@$(if $(REFERENCE),bench/with-peers) bench/run $(RELEASE) $(if $(REFERENCE),--reference "$(REFERENCE)") $(if $(filter-out 0,$(CONTINUE)),--continue)
bench-check: setup-all $(RELEASE)/build.ninja
	@scripts/compile $(RELEASE) cmd/kapacitord bench/bench-parse bench/bench-tasks
	@bench/check $(RELEASE)
fuzz: setup-soak
	@scripts/fuzz $(FUZZ) $(FUZZ_SECONDS)
lint: debug
	@scripts/lint $(DEBUG)
docs: debug
	@$(DEBUG)/tests/docs/docs_lambda docs/reference/lambda.md
	@$(DEBUG)/tests/docs/docs_nodes docs --run
	@$(DEBUG)/tests/docs/docs_handlers docs
	@$(DEBUG)/tests/docs/docs_permissions docs/reference/permissions.md
	@$(DEBUG)/tests/docs/docs_config docs/reference/configuration.md etc/kapacitor.conf
	@scripts/problems-page
	@scripts/test-index
	@scripts/help-pages reference $(DEBUG)/cmd docs/reference/commands.md
	@python3 -B tests/docs/screenshots.py $(DEBUG) docs/images
format: setup-all
	scripts/list-sources '\.[ch]$$' | xargs clang-format-14 -i
install: build
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/install-files $(RELEASE)
	@DESTDIR="$(DESTDIR)" scripts/install-service "$(PREFIX)"
dist: export PATH := $(CURDIR)/$(FORGE)/bin:$(PATH)
dist: setup-conda $(DIST)/build.ninja
	@scripts/compile $(DIST) programs
	@scripts/pack-archive $(DIST) $(FORGE)
deb:
	@scripts/install-packages package $(ARCH)
	@rm -f debian/debhelper-build-stamp
	@OUT=build fakeroot $(if $(ARCH),dpkg-architecture -a$(ARCH) -c) debian/rules binary
clean:
	rm -rf build
