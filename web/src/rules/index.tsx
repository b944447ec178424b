/* The screens on which rules are changed. They are a script of their own, which no other screen loads. */
import './rules.css'
import { Edit } from './edit_rule_screen'
import { New } from './new_rule_screen'
import { Versions } from './versions/versions_screen'

export function Rules({ id, screen }: { id: string; screen: string }) {
  if (screen === 'new') return <New />
  return screen === 'versions' ? <Versions key={id} id={id} /> : <Edit key={id} id={id} />
}
