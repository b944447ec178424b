/* Makes the page and writes it as a C file for the server:
 *   node web/build.mjs OUT.c [DEPFILE] [--or-none]     or-none: where it cannot be made, the file says that it is missing
 *   node web/build.mjs --install [--all]               the packages of the lock file only; all: with those for tests and lint */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

/* Bytes of packed script: for the first view, and for the screens that change rules without their editor and plotting library. */
const LIMITS = { first: 21_990, rules: 30_000 }
const here = dirname(fileURLToPath(import.meta.url))
const file = (name) => join(here, name)
const digest = (data, form) => createHash('sha256').update(data).digest(form)

const options = process.argv.slice(2).filter((a) => a.startsWith('--'))
const [out, depfile] = process.argv.slice(2).filter((a) => !a.startsWith('--'))
const all = options.includes('--all')

/* node_modules is as the lock file says. */
function isInstalled() {
  const mark = file('node_modules/.installed')
  const [what, which] = existsSync(mark) ? readFileSync(mark, 'utf8').split(' ') : []
  return what === digest(readFileSync(file('package-lock.json')), 'hex') && (!all || which === 'all')
}

/* Builds and tests run side by side: one installs, the others wait. */
function install() {
  if (isInstalled()) return
  if (!options.includes('--locked')) {
    const again = [process.execPath, fileURLToPath(import.meta.url), '--install', '--locked', ...(all ? ['--all'] : [])]
    execFileSync('flock', [file('package-lock.json'), ...again], { stdio: ['ignore', 'inherit', 'inherit'] })
    return
  }
  console.log(`== Installing the console's packages from npm${all ? ', with those for tests' : ''}`)
  const omit = all ? [] : ['--omit=dev']
  const quiet = ['--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error']
  execFileSync('npm', ['ci', ...quiet, ...omit], { cwd: here, stdio: ['ignore', 'ignore', 'inherit'] })
  writeFileSync(file('node_modules/.installed'), `${digest(readFileSync(file('package-lock.json')), 'hex')} ${all ? 'all' : 'build'}`)
}

/* D3 makes its values by calls, which esbuild keeps where nobody uses them unless it is told that they do nothing else. */
const withoutUnused = {
  name: 'without unused',
  setup: ({ onLoad }) =>
    onLoad({ filter: /d3-\w+\.mjs$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(/^(const .*?= )(?=\w+\()/gm, '$1/*#__PURE__*/ ')
    }))
}

/* The policy of the page allows styles that a script constructs, but no <style> that it inserts. Styles of later screens come with their script;
 * style-mod, the style sheets of CodeMirror, constructs them only where there is no <head>. */
const constructedStyles = {
  name: 'constructed styles',
  setup: ({ onLoad, esbuild }) => {
    onLoad({ filter: /(src\/rules|uplot)\/.*\.css$/ }, async ({ path }) => {
      const { code } = await esbuild.transform(readFileSync(path, 'utf8'), { loader: 'css', minify: true })
      const contents = `const sheet = new CSSStyleSheet()
sheet.replaceSync(${JSON.stringify(code.trim())})
document.adoptedStyleSheets.push(sheet)`
      return { contents, loader: 'js' }
    })
    onLoad({ filter: /style-mod\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8')
      const contents = text.replace('!root.head && root.adoptedStyleSheets', 'root.adoptedStyleSheets')
      if (contents === text) throw new Error('style-mod has changed: see constructedStyles')
      return { contents }
    })
  }
}

async function bundle() {
  const { build } = await import('esbuild')
  const result = await build({
    entryPoints: [file('src/main.tsx'), file('src/style.css')],
    outdir: here,
    bundle: true,
    minify: true,
    write: false,
    splitting: true,
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    format: 'esm',
    target: ['chrome117', 'firefox121', 'safari17'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
    legalComments: 'none',
    metafile: true,
    plugins: [withoutUnused, constructedStyles]
  })
  const { inputs, outputs } = result.metafile
  const entry = Object.keys(outputs).find((o) => outputs[o].entryPoint?.endsWith('main.tsx'))
  // What the first view needs stands first: the entry, then what it imports.
  const needed = [entry, ...outputs[entry].imports.filter((i) => i.kind === 'import-statement').map((i) => i.path)].map((o) => basename(o))
  const isRules = (o) =>
    Object.keys(outputs[o].inputs).some((i) => i.includes('src/rules/')) &&
    !Object.keys(outputs[o].inputs).some((i) => /@codemirror\/|uplot\//.test(i))
  const rules = Object.keys(outputs)
    .filter(isRules)
    .map((o) => basename(o))
  const scripts = result.outputFiles
    .filter((f) => f.path.endsWith('.js'))
    .map((f) => ({
      name: basename(f.path),
      text: f.text,
      first: needed.includes(basename(f.path)),
      rules: rules.includes(basename(f.path))
    }))
    .sort((a, b) => (needed.indexOf(a.name) >>> 0) - (needed.indexOf(b.name) >>> 0))
  return { scripts, style: result.outputFiles.find((f) => f.path.endsWith('.css')).text.trim(), inputs: Object.keys(inputs) }
}

/* As gzip, but smaller. Further passes over the large libraries would take seconds. */
async function pack(text) {
  const { gzipAsync } = await import('@gfx/zopfli')
  return gzipAsync(new TextEncoder().encode(text), { numiterations: text.length < 100_000 ? 5 : 1 })
}

function page(style) {
  const html = readFileSync(file('index.html'), 'utf8').replace('<style></style>', () => `<style>${style}</style>`)
  // The server writes the address of the script, and the first rows.
  const [start, before, after] = html.split(/main\.js|<!--content-->/)
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'sha256-${digest(style, 'base64')}'`,
    'img-src data:',
    "base-uri 'none'",
    "form-action 'self'",
    "frame-ancestors 'none'"
  ].join('; ')
  return { start, before, after, policy }
}

const quoted = (text) =>
  JSON.stringify(text).replace(/[^\x20-\x7e]/gu, (c) => [...Buffer.from(c)].map((b) => `\\${b.toString(8).padStart(3, '0')}`).join(''))

function asC({ start, before, after, policy }, scripts) {
  const bytes = ({ packed }, i) => `static const unsigned char script${i}[] = {
${[...packed].join(',').replace(/(.{1,110}),/g, '$1,\n')}
};
`
  const row = ({ name, text, first }, i) =>
    `    { ${quoted(name)}, script${i}, sizeof script${i}, ${Buffer.byteLength(text)}, ${first} },\n`
  return `/* Written by web/build.mjs. */
#include "api/console/page/console_page.h"

${scripts.map(bytes).join('')}
static const struct kap_console_script scripts[] = {
${scripts.map(row).join('')}};
const struct kap_console_page kap_console_page = {
    .start = ${quoted(start)},
    .before = ${quoted(before)},
    .after = ${quoted(after)},
    .policy = ${quoted(policy)},
    .scripts = scripts,
    .nscripts = sizeof scripts / sizeof *scripts,
};
`
}

async function make() {
  install()
  if (!out) return
  const { scripts, style, inputs } = await bundle()
  for (const script of scripts) script.packed = await pack(script.text)
  const sizeOf = (part) => scripts.reduce((sum, s) => sum + (s[part] ? s.packed.length : 0), 0)
  for (const [part, limit] of Object.entries(LIMITS)) {
    const size = sizeOf(part)
    if (size > limit) throw new Error(`the scripts "${part}" have ${size} bytes when packed, ${limit} are the limit`)
    if (options.includes('--sizes')) console.log(part, size)
  }
  writeFileSync(out, asC(page(style), scripts))
  const own = ['build.mjs', 'index.html', 'package-lock.json'].map(file)
  if (depfile) writeFileSync(depfile, `${out}: ${[...own, ...inputs.map((i) => resolve(i))].join(' ')}\n`)
}

try {
  await make()
} catch (error) {
  console.error(error.message)
  if (!options.includes('--or-none')) process.exit(1)
  console.error(`The page cannot be made: the server will say that it is missing.`)
  copyFileSync(file('missing.c'), out)
  // What is not there makes the next build try again.
  if (depfile) writeFileSync(depfile, `${out}: ${file('node_modules/.installed-when-it-works')}\n`)
}
