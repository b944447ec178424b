/* Chooses the screen for the URLs below /rules and /new. The screens that edit rules are loaded on demand. */

import { useEffect, useState } from 'preact/hooks'
import { route } from '../lib/router'
import { createStore } from '../lib/store'
import { TaskScreen } from './task_screen'
import { TasksScreen } from './tasks_screen'

const ruleScreens = createStore<typeof import('../rules') | undefined>(undefined)

function LazyRuleScreen({ id, screen }: { id: string; screen: string }) {
  const { RuleRoutes } = ruleScreens.use() ?? {}
  const [failed, setFailed] = useState(false)
  useEffect(() => {
    import('../rules').then(ruleScreens.set, () => setFailed(true))
  }, [])
  if (RuleRoutes) return <RuleRoutes id={id} screen={screen} />
  return <main>{failed && <p class="banner">This screen could not be loaded. Reload the page when the server answers.</p>}</main>
}

export function TaskRoutes() {
  const [section, id = '', screen = ''] = route.use().path
  if (section !== 'rules' && section !== 'new')
    return (
      <main class="padded">
        <h1>There is no page at this address</h1>
        <a href="/">All alerts</a>
      </main>
    )
  if (section === 'new' || screen) return <LazyRuleScreen id={id} screen={screen || 'new'} />
  return id ? <TaskScreen key={id} id={id} /> : <TasksScreen />
}
