/* The screens that are not needed for the first view: one script of their own, loaded behind it. */

export { Account } from '../account/account_screen'
export { Cluster } from '../cluster/cluster_screen'
export { Deliveries } from '../deliveries/deliveries_screen'
export { OnCall } from '../oncall/oncall_screen'
export { NewSilence, Silences } from '../silences/new_silence_screen'
export { Tasks } from '../tasks/tasks_screen'
export { Timeline } from '../timeline/timeline_screen'
export { Find } from './search_dialog'
export { KeyList } from './shortcuts_dialog'
