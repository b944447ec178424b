# Pages with tables that come from the code. `make docs` writes them; the tests say when one is out of date.
docs_lambda = executable('docs_lambda', 'docs_lambda.c', dependencies: kap)
test('docs/lambda', docs_lambda, args: ['-check', meson.project_source_root() / 'docs/reference/lambda.md'], suite: 'docs')
docs_nodes = executable('docs_nodes', 'docs_nodes.c', dependencies: kap)
test('docs/nodes', docs_nodes, args: [meson.project_source_root() / 'docs', '--check'], suite: 'docs', timeout: 60)
docs_handlers = executable('docs_handlers', 'docs_handlers.c', dependencies: kap)
test('docs/handlers', docs_handlers, args: [meson.project_source_root() / 'docs', '--check'], suite: 'docs')
docs_tested = executable('docs_tested', 'docs_tested.c', dependencies: kap)
test('docs/tested', docs_tested, args: [meson.project_source_root() / 'docs/reference/tested.md'], suite: 'docs')
# The examples of docs/guides/testing.md and rules.md are tests themselves.
test('docs/testing', kapacitor_client, args: ['test', meson.project_source_root() / 'docs/examples'], suite: 'docs')
docs_config = executable('docs_config', 'docs_config.c', dependencies: kap)
test('docs/config', docs_config, args: [meson.project_source_root() / 'docs/reference/configuration.md', meson.project_source_root() / 'etc/kapacitor.conf', '--check'], suite: 'docs')
docs_permissions = executable('docs_permissions', 'docs_permissions.c', dependencies: kap)
test('docs/permissions', docs_permissions, args: [meson.project_source_root() / 'docs/reference/permissions.md', '--check'], suite: 'docs')
test('docs/commands', find_program('../../scripts/help-pages'), suite: 'docs', timeout: 60, depends: user_programs,
     args: ['check', meson.project_build_root() / 'cmd', meson.project_source_root() / 'docs/reference/commands.md'])
test('docs/links', find_program('links.py'), suite: 'docs')
test('docs/names', find_program('names.py'), suite: 'docs')
