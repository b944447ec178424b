# Each program is one folder of sources; the programs themselves are built here, side by side.
programs = {
    'kapacitord': ['environment.c', 'init.c', 'init_certificates.c', 'main.c'],
    'kapacitor': [
        'main.c',
        'show.c',
        'site_config.c',
        'syntax.c',
        'admin/audit.c',
        'admin/server_commands.c',
        'admin/services.c',
        'admin/tokens.c',
        'admin/users.c',
        'alerts/alert_names.c',
        'alerts/alertmanager_client.c',
        'alerts/compare.c',
        'alerts/compare_alertmanager.c',
        'alerts/deliveries.c',
        'alerts/figures.c',
        'alerts/heartbeats.c',
        'alerts/incidents.c',
        'alerts/level_changes.c',
        'alerts/oncall.c',
        'alerts/list.c',
        'alerts/open_alerts.c',
        'alerts/report.c',
        'alerts/retire.c',
        'alerts/routes.c',
        'alerts/silence.c',
        'alerts/silence_import.c',
        'alerts/why.c',
        'convert/convert.c',
        'convert/convert_accounts.c',
        'convert/convert_hours.c',
        'convert/convert_ids.c',
        'convert/convert_patterns.c',
        'convert/convert_receivers.c',
        'convert/convert_routes.c',
        'convert/convert_services.c',
        'convert/convert_texts.c',
        'convert/convert_tree.c',
        'convert/convert_unused.c',
        'definitions/alertmanager_file.c',
        'definitions/apply.c',
        'definitions/apply_access.c',
        'definitions/apply_pages.c',
        'definitions/apply_report.c',
        'definitions/apply_sources.c',
        'definitions/check.c',
        'definitions/define.c',
        'definitions/definitions.c',
        'definitions/export.c',
        'definitions/export_secrets.c',
        'definitions/export_services.c',
        'definitions/file_errors.c',
        'definitions/findings.c',
        'definitions/layout.c',
        'definitions/rules.c',
        'definitions/secrets.c',
        'tasks/backtest.c',
        'tasks/explain.c',
        'tasks/replay.c',
        'tasks/route_tests.c',
        'tasks/task_commands.c',
        'tasks/test.c',
        'tasks/top.c',
        'tasks/versions.c',
    ],
    'kapacitor-ctl': ['main.c'],
    'tickfmt': ['main.c'],
}
# `version` names the commit, also of an archive without a repository.
commit = vcs_tag(command: [meson.project_source_root() / 'scripts/commit'], input: 'commit.h.in', output: 'commit.h', fallback: 'unknown')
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
        built = executable(program, program_sources, include_directories: program, dependencies: kap_for_programs,
                           link_args: fixed_address, pie: fixed_address.length() == 0, install: true)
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
