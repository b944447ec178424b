# The version of programs and packages: scripts/package-version reads it here.
project('kapacitor', 'c', version: '0.8.0', meson_version: '>=0.61',
        default_options: ['c_std=gnu17', 'warning_level=2', 'b_ndebug=if-release', 'default_library=static'])

cc = meson.get_compiler('c')
add_languages('cpp', native: false) # RE2 and std::to_chars have no interface for C
add_project_arguments(cc.get_supported_arguments([
    '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla', '-Wundef', '-Wcast-qual',
    '-Wimplicit-fallthrough', '-Wformat=2', '-Wno-missing-field-initializers', '-Wno-unused-parameter',
    '-fno-strict-aliasing', '-Wno-format-truncation', # snprintf cuts where we mean it to
]), language: 'c')
add_project_arguments('-D_GNU_SOURCE', language: 'c')

# The code assumes that char is signed, as on x86: a test such as `c < ' '` is also true for bytes outside of ASCII. On ARM it is
# unsigned by default.
if cc.get_define('__CHAR_UNSIGNED__') != ''
    add_project_arguments('-fsigned-char', language: ['c', 'cpp'])
endif

# Members on different processors must compute the same values. For ARM, compilers would fuse a multiplication and an addition
# into one instruction, which rounds once instead of twice.
if host_machine.cpu_family() != 'x86_64'
    add_project_arguments('-ffp-contract=off', language: ['c', 'cpp'])
endif

# Intel's processors from Skylake to Cascade Lake do not cache decoded jumps that cross or end at a boundary of 32 bytes
# (the JCC erratum). Link-time optimisation keeps the option only if all objects have it.
if get_option('optimization') in ['2', '3']
    add_project_arguments(cc.get_supported_arguments('-Wa,-mbranches-within-32B-boundaries'), language: ['c', 'cpp'])
endif

# Each optimised build is hardened. Sanitizers have their own checks, which fortified calls would bypass.
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
    add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', '-fstack-protector-strong',
                          cc.get_supported_arguments('-fstack-clash-protection'), language: ['c', 'cpp'])
    add_project_link_arguments('-Wl,-z,relro,-z,now,-z,noexecstack', language: ['c', 'cpp'])
endif

# Files and lines are enough for the reports of sanitizers. Tracking variables for a debugger takes a quarter of the compiler's time.
if get_option('b_sanitize') != 'none' and not get_option('variables')
    add_project_arguments('-g1', language: 'c')
endif

# Undefined behaviour ends the process, whatever its environment says. Such checks also compile a tenth faster.
if get_option('b_sanitize').contains('undefined')
    add_project_arguments('-fno-sanitize-recover=undefined', language: ['c', 'cpp'])
endif

# A build with sanitizers links about 250 test programs.
if get_option('b_sanitize') != 'none' and cc.has_link_argument('-fuse-ld=mold')
    add_project_link_arguments('-fuse-ld=mold', language: ['c', 'cpp'])
endif

# The oldest versions are those of Ubuntu 22.04. src/base/compat has substitutes for what they and glibc 2.28 lack. RE2 (2022-02-01)
# and Snappy (1.1.8) do not report a version that could be compared.
deps = [dependency('threads'), cc.find_library('m'), cc.find_library('crypt'), cc.find_library('resolv'),
        cc.find_library('snappy', has_headers: 'snappy-c.h')]
foreach library : [
    ['libuv', '1.43'], ['libmicrohttpd', '0.9.75'], ['gnutls', '3.7.3'], ['libcurl', '7.81'], ['sqlite3', '3.37'],
    ['jansson', '2.13'], ['yaml-0.1', '0.2.2'], ['openssl', '3.0'], ['re2', '0'],
    ['libprotobuf-c', '1.3.3'], ['libxxhash', '0.8'], ['zlib', '1.2.11'], ['libzip', '1.7.3'], ['libisal', '2.30'],
    ['libdeflate', '1.10'], ['liblz4', '1.9.3'], ['libzstd', '1.4.8'], ['expat', '2.4.7'], ['icu-uc', '70'],
]
    deps += dependency(library[0], version: '>=' + library[1])
endforeach
foreach optional : [['kafka', 'rdkafka', '1.8'], ['snmp', 'netsnmp', '5.9']]
    found = dependency(optional[1], version: '>=' + optional[2], required: get_option(optional[0]))
    if found.found()
        deps += found
        add_project_arguments('-DKAP_WITH_' + optional[0].to_upper(), language: 'c')
    endif
endforeach

kafka = dependency('rdkafka', required: get_option('kafka'))
if dependency('jansson').version().version_compare('<2.14') or (kafka.found() and kafka.version().version_compare('<1.9'))
    add_project_arguments('-include', meson.current_source_dir() / 'src/base/compat/libraries.h', language: 'c')
endif

# Every folder adds its own files to `sources`; together they are one library.
sources = []
foreach group : ['base', 'storage', 'lang', 'net', 'protocol', 'alerts', 'config', 'oncall', 'stream', 'inputs', 'tasks',
                 'history', 'cluster', 'api', 'server', 'client']
    subdir('src' / group)
endforeach

subdir('web')
sources += console_page

includes = include_directories('src')
kap_lib = library('kap', sources, include_directories: includes, dependencies: deps, override_options: ['cpp_std=gnu++17'])
kap = declare_dependency(link_with: kap_lib, include_directories: includes, dependencies: deps)
# Test programs share one library: it is linked, and optimised as a whole, once for all of them.
kap_for_tests = kap
# The programs have only the objects that they use. With sanitizers, a client takes three times as long to start otherwise.
kap_for_programs = kap
if get_option('default_library') == 'static'
    # The linker need not read the libraries behind this one again for each program, which would take half of its time.
    kap_for_tests = declare_dependency(include_directories: includes, dependencies: deps, link_args: '-Wl,--allow-shlib-undefined',
        link_with: shared_library('kap-for-tests', objects: kap_lib.extract_all_objects(recursive: true), dependencies: deps,
                                  build_by_default: false))
else
    kap_for_programs = declare_dependency(include_directories: includes, dependencies: deps,
        link_with: static_library('kap-for-programs', objects: kap_lib.extract_all_objects(recursive: true), pic: true))
endif

if get_option('fuzz')
    subdir('tests/fuzz')
    subdir_done()
endif
# What `make build` builds, and what the tests need of a build without sanitizers besides.
user_programs = []
check_programs = []
subdir('cmd')
subdir('tests')
subdir('bench')
alias_target('programs', user_programs)
if check_programs.length() > 0
    alias_target('for-check', user_programs, check_programs)
endif
