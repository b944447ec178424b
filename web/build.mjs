/* Bundles the console, and writes it as a C file that is compiled into the server.
 *
 *   node web/build.mjs OUT.c [DEPFILE]    Builds the console. With --or-none, it writes missing.c instead if npm or its packages are
 *                                         not available. An error in the console's source always fails the build.
 *   node web/build.mjs --check-size       Fails if the scripts of the first view are too large.
 *   node web/build.mjs --install [--all]  Only installs the packages; with --all also those for tests and lint. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'

/* The limit for the compressed scripts that a browser loads before it shows the list of alerts. */
const FIRST_VIEW_MAX_BYTES = 50_000
const here = dirname(fileURLToPath(import.meta.url))
const file = (name) => join(here, name)
const digest = (data, form) => createHash('sha256').update(data).digest(form)

const options = process.argv.slice(2).filter((a) => a.startsWith('--'))
const [out, depfile] = process.argv.slice(2).filter((a) => !a.startsWith('--'))
const all = options.includes('--all')

/* Returns whether node_modules matches the lock file. */
function isInstalled() {
  const mark = file('node_modules/.installed')
  const [lockDigest, scope] = existsSync(mark) ? readFileSync(mark, 'utf8').split(' ') : []
  return lockDigest === digest(readFileSync(file('package-lock.json')), 'hex') && (!all || scope === 'all')
}

/* Installs the packages under a file lock, because builds and tests may run at the same time. */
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

/* An esbuild plugin for the page's Content-Security-Policy, which allows constructed style sheets but no inserted <style>. It turns the CSS
 * of lazily loaded screens into such sheets, and makes CodeMirror's library style-mod use them too. */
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
    entryPoints: [file('src/main.tsx'), file('src/styles/index.css')],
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
    plugins: [constructedStyles]
  })
  const { inputs, outputs } = result.metafile
  const entry = Object.keys(outputs).find((o) => outputs[o].entryPoint?.endsWith('main.tsx'))
  // The first view needs the entry script and its static imports. The server expects the entry script first.
  const needed = [entry, ...outputs[entry].imports.filter((i) => i.kind === 'import-statement').map((i) => i.path)].map((o) => basename(o))
  const scripts = result.outputFiles
    .filter((f) => f.path.endsWith('.js'))
    .map((f) => ({
      name: basename(f.path),
      text: f.text,
      compressed: gzipSync(f.text, { level: 9 }),
      isFirstView: needed.includes(basename(f.path))
    }))
    .sort((a, b) => (needed.indexOf(a.name) >>> 0) - (needed.indexOf(b.name) >>> 0))
  return { scripts, style: result.outputFiles.find((f) => f.path.endsWith('.css')).text.trim(), inputs: Object.keys(inputs) }
}

/* Returns the fixed pieces of the HTML page, and its Content-Security-Policy. */
function splitPage(style) {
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

const quoteForC = (text) =>
  JSON.stringify(text).replace(/[^\x20-\x7e]/gu, (c) => [...Buffer.from(c)].map((b) => `\\${b.toString(8).padStart(3, '0')}`).join(''))

function generateSource({ start, before, after, policy }, scripts) {
  const bytes = ({ compressed }, i) => `static const unsigned char script${i}[] = {
${[...compressed].join(',').replace(/(.{1,110}),/g, '$1,\n')}
};
`
  const row = ({ name, text, isFirstView }, i) =>
    `    { ${quoteForC(name)}, script${i}, sizeof script${i}, ${Buffer.byteLength(text)}, ${isFirstView} },\n`
  return `/* Written by web/build.mjs. */
#include "api/console/page/console_page.h"

${scripts.map(bytes).join('')}
static const struct kap_console_script scripts[] = {
${scripts.map(row).join('')}};
const struct kap_console_page kap_console_page = {
    .start = ${quoteForC(start)},
    .before = ${quoteForC(before)},
    .after = ${quoteForC(after)},
    .policy = ${quoteForC(policy)},
    .scripts = scripts,
    .nscripts = sizeof scripts / sizeof *scripts,
};
`
}

async function checkSize() {
  const { scripts } = await bundle()
  const size = scripts.filter((script) => script.isFirstView).reduce((sum, script) => sum + script.compressed.length, 0)
  console.log(`The compressed scripts of the console's first view have ${size} of at most ${FIRST_VIEW_MAX_BYTES} bytes.`)
  if (size > FIRST_VIEW_MAX_BYTES) throw new Error('Load more of the console lazily: see web/src/app/lazy_screens.ts.')
}

async function writePage() {
  const { scripts, style, inputs } = await bundle()
  writeFileSync(out, generateSource(splitPage(style), scripts))
  const own = ['build.mjs', 'index.html', 'package-lock.json'].map(file)
  if (depfile) writeFileSync(depfile, `${out}: ${[...own, ...inputs.map((i) => resolve(i))].join(' ')}\n`)
}

function writeMissingPage() {
  console.error("The console's packages cannot be installed, so the server is built without the console.")
  copyFileSync(file('missing.c'), out)
  // A dependency that does not exist makes the next build try again.
  if (depfile) writeFileSync(depfile, `${out}: ${file('node_modules/.installed-when-it-works')}\n`)
}

async function main() {
  try {
    install()
  } catch (error) {
    if (!options.includes('--or-none')) throw error
    console.error(error.message)
    return writeMissingPage()
  }
  if (options.includes('--check-size')) await checkSize()
  if (out) await writePage()
}

await main().catch((error) => {
  console.error(error.message)
  process.exitCode = 1
})
