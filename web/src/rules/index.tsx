/* The entry point of the screens that create and edit rules. They form a separate bundle, which is loaded when one of them is opened. */
import './rules.css'
import { EditRuleScreen } from './edit_rule_screen'
import { NewRuleScreen } from './new_rule_screen'
import { VersionsScreen } from './versions/versions_screen'

export { readCondition, SavedRuleValues } from './promql/present_values'

export function RuleRoutes({ id, screen }: { id: string; screen: string }) {
  if (screen === 'new') return <NewRuleScreen />
  return screen === 'versions' ? <VersionsScreen key={id} id={id} /> : <EditRuleScreen key={id} id={id} />
}
