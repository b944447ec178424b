# Fuzz targets, one for each parser: fuzz_NAME.c (LLVMFuzzerTestOneInput) and its seeds in seeds/NAME/.
# With -Dfuzz=true (clang) they are libFuzzer programs; in every other build they replay their seeds as tests.
fuzz_targets = ['toml', 'bolt', 'gob', 'event', 'flux', 'line', 'overrides', 'tick', 'gossip', 'influxql', 'inputs', 'lambda', 'recording', 'regex', 'result', 'rpc', 'template', 'text', 'udf', 'yaml']
fuzz_targets += ['beacon', 'calendar', 'command_line', 'heartbeat', 'inhibition', 'known', 'logged', 'match', 'opsgenie', 'prom_response', 'redact', 'rule_file', 'spool', 'table', 'time_layout', 'twilio', 'url']
fuzz_targets += ['other_fields', 'printed_time', 'silence_file', 'state_updates', 'zookeeper']
foreach name : fuzz_targets
    file = 'fuzz_' + name + '.c'
    if get_option('fuzz')
        executable('fuzz_' + name, file, dependencies: kap,
                   c_args: ['-fsanitize=fuzzer'], link_args: ['-fsanitize=fuzzer'])
    else
        test('fuzz/' + name, executable('replay_' + name, [file, 'replay.c'], dependencies: kap),
             args: [meson.current_source_dir() / 'seeds' / name], suite: 'fuzz')
    endif
endforeach
