# Each program is one folder of sources; the programs themselves are built here, side by side.
programs = {
    'kapacitord': ['init.c', 'init_certificates.c', 'main.c'],
    'kapacitor': [
        'alert_names.c',
        'apply.c',
        'apply_access.c',
        'audit.c',
        'backtest.c',
        'check.c',
        'compare.c',
        'convert.c',
        'convert_accounts.c',
        'convert_hours.c',
        'convert_ids.c',
        'convert_patterns.c',
        'convert_receivers.c',
        'convert_routes.c',
        'convert_services.c',
        'convert_texts.c',
        'convert_tree.c',
        'convert_unused.c',
        'define.c',
        'definitions.c',
        'deliveries.c',
        'explain.c',
        'export.c',
        'export_secrets.c',
        'export_services.c',
        'findings.c',
        'incidents.c',
        'level_changes.c',
        'main.c',
        'oncall.c',
        'open_alerts.c',
        'replay.c',
        'rules.c',
        'secrets.c',
        'server_commands.c',
        'services.c',
        'show.c',
        'silence.c',
        'syntax.c',
        'task_commands.c',
        'test.c',
        'tokens.c',
        'top.c',
        'users.c',
        'versions.c',
    ],
    'kapacitor-ctl': ['main.c'],
    'tickfmt': ['main.c'],
}
# `version` names the commit, also of an archive without a repository.
commit = vcs_tag(command: [files('../scripts/commit')], input: 'commit.h.in', output: 'commit.h', fallback: 'unknown')
# The data of sanitizers have 800,000 addresses. A program at a fixed address need not relocate them at each start.
fixed_address = get_option('b_sanitize').contains('address') ? ['-no-pie'] : []
foreach program, names : programs
    program_sources = program in ['kapacitord', 'kapacitor'] ? [commit] : []
    foreach name : names
        program_sources += files(program / name)
    endforeach
    # a build folder from when each program had a folder of its own
    run_command('rmdir', meson.current_build_dir() / program, check: false)
    if program_sources.length() > 0
        built = executable(program, program_sources, dependencies: kap_for_programs, link_args: fixed_address,
                           pie: fixed_address.length() == 0, install: true)
        user_programs += built
        if program == 'kapacitor'
            kapacitor_client = built
            if meson.can_run_host_binaries()
                user_programs += custom_target('completion', output: 'kapacitor.bash', command: [built, 'completion', 'bash'],
                                               capture: true, env: {'ASAN_OPTIONS': 'detect_leaks=0'}, install: true,
                                               install_tag: 'completion',
                                               install_dir: get_option('datadir') / 'bash-completion' / 'completions')
            endif
        endif
    endif
endforeach

# The enterprise product calls it kapacitorctl.
install_symlink('kapacitorctl', pointing_to: 'kapacitor-ctl', install_dir: get_option('bindir'))
user_programs += custom_target('kapacitorctl', output: 'kapacitorctl', command: ['ln', '-sf', 'kapacitor-ctl', '@OUTPUT@'],
                               build_by_default: true)
