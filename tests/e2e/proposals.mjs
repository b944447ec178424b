/* Reads an answer of GET /input/schema, and prints the script that each form proposes for it. For proposals.py. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const web = new URL('../../web/', import.meta.url)
const { build } = createRequire(web)('esbuild')

const contents = "export * from './src/rules/forms/forms'; export * from './src/rules/forms/form_script'; export * from './src/rules/forms/fit_to_data'"
const { outputFiles } = await build({ stdin: { contents, resolveDir: web.pathname }, bundle: true, write: false, format: 'esm' })
const { FORMS, listMeasurements, proposeEntries, generateScript } = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`)
const all = listMeasurements(JSON.parse(readFileSync(0, 'utf8')))
console.log(JSON.stringify(Object.fromEntries(FORMS.map((form) => [form.id, generateScript(form, proposeEntries(form, all))]))))
