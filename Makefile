# The front door. `make run` and `make check` do all set-up on a fresh Debian 12 machine.
#   run      install what is missing, build, walk through the clustering guide on live data
#   check    install what is missing, build with sanitizers, run all that proves the project (about 10 minutes on 2 cores)
#   test     the everyday subset (under 2 minutes)      soak    the long forms, fresh seeds, fuzzing, ThreadSanitizer (hours)
#            tests/steps.py lists the steps of these three; `scripts/run-tests --help` says how to run some of them
#   build    the release build in build/release         bench   the benchmarks
#   bench-check   instruction counts of fixed work against the committed ones
#   fuzz     the fuzz targets, FUZZ_SECONDS each (15)   lint, docs (generated pages, screenshots), format
#   install  programs, man pages, unit.. below PREFIX (/usr/local) in DESTDIR      deb   a Debian package in build/
#            ARCH=arm64 for another processor, in a container: some libraries can be installed for one processor at a time
SHELL = /bin/bash
RELEASE = build/release
# The release build without link-time optimisation. The compiler cache has its objects, while linking the release
# build takes eight minutes of processor time after each change. `make soak` tests the release build itself.
OPTIMISED = build/optimised
DEBUG = build/debug
FUZZ = build/fuzz
FUZZ_SECONDS ?= 15
PREFIX ?= /usr/local
DESTDIR ?=

.PHONY: run check test soak build debug bench bench-check fuzz lint docs format install deb setup setup-check clean
.DEFAULT_GOAL := build

setup:
	@scripts/install-packages run
# The console's packages for lint are installed before any build. A later installation would make the builds link the server
# again while tests run it.
setup-check:
	@scripts/install-packages check
	@node web/build.mjs --install --all

$(RELEASE)/build.ninja:
	meson setup $(RELEASE) --buildtype=release -Db_lto=true -Dtests=false >/dev/null
$(OPTIMISED)/build.ninja:
	meson setup $(OPTIMISED) --buildtype=release -Dtests=false >/dev/null
$(DEBUG)/build.ninja:
	meson setup $(DEBUG) -Dwerror=true -Ddebug=true -Doptimization=1 -Db_sanitize=address,undefined -Db_lundef=false -Ddefault_library=shared >/dev/null

build: setup $(RELEASE)/build.ninja
	@ninja -C $(RELEASE) --quiet programs
debug: setup-check $(DEBUG)/build.ninja
	@ninja -C $(DEBUG) --quiet

run: build
	@scripts/walk $(RELEASE)

test: debug
	@scripts/run-tests quick $(DEBUG)
# Objects in the cache serve each clone of the sources, whatever its folder.
check: export CCACHE_NOHASHDIR = 1
check: debug $(OPTIMISED)/build.ninja
	@scripts/run-tests check $(DEBUG) $(OPTIMISED)
soak: debug $(RELEASE)/build.ninja
	@scripts/run-tests soak $(DEBUG) $(RELEASE)

bench: build
	@ninja -C $(RELEASE) --quiet
	@bench/run $(RELEASE)
bench-check: setup-check build
	@ninja -C $(RELEASE) --quiet for-check
	@bench/check $(RELEASE)
fuzz: setup-check
	@scripts/fuzz $(FUZZ) $(FUZZ_SECONDS)
lint: setup-check debug
	@scripts/lint $(DEBUG)
docs: debug
	@$(DEBUG)/tests/docs/docs_lambda docs/reference/lambda.md
	@$(DEBUG)/tests/docs/docs_nodes docs --run
	@$(DEBUG)/tests/docs/docs_handlers docs
	@$(DEBUG)/tests/docs/docs_permissions docs/reference/permissions.md
	@$(DEBUG)/tests/docs/docs_config docs/reference/configuration.md etc/kapacitor.conf
	@scripts/help-pages reference $(DEBUG)/cmd docs/reference/commands.md
	@python3 -B tests/docs/screenshots.py $(DEBUG) docs/images
format: setup-check
	git ls-files '*.c' '*.h' | xargs clang-format-14 -i
install: build
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" scripts/install-files $(RELEASE)
	@DESTDIR="$(DESTDIR)" scripts/install-service "$(PREFIX)"
deb:
	@scripts/install-packages package $(ARCH)
	@rm -f debian/debhelper-build-stamp
	@OUT=build fakeroot $(if $(ARCH),dpkg-architecture -a$(ARCH) -c) debian/rules binary
clean:
	rm -rf build
