# Builds the console as a C file. If Node.js or its packages are not available, the server gets a page that says so. With
# -Dconsole=enabled, which the release packages use, that is an error.
node = find_program('node', 'nodejs', required: get_option('console'))
if node.found() and not get_option('console').disabled()
    console_page = custom_target('console page', output: 'console_page.c', depfile: 'console_page.d',
        command: [node, files('build.mjs'), '@OUTPUT@', '@DEPFILE@'] + (get_option('console').enabled() ? [] : ['--or-none']))
else
    console_page = files('missing.c')
endif
