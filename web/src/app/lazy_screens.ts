/* The screens and dialogs that the first view does not need. They form a separate bundle, which load_screens.ts loads. */

export { AccountScreen } from '../account/account_screen'
export { RaiseDialog } from '../alerts/actions/raise_dialog'
export { ClusterScreen } from '../cluster/cluster_screen'
export { DeliveriesScreen } from '../deliveries/deliveries_screen'
export { HeartbeatsScreen } from '../heartbeats/heartbeats_screen'
export { OnCallScreen } from '../oncall/oncall_screen'
export { NewSilenceScreen } from '../silences/new_silence_screen'
export { SilencesScreen } from '../silences/silences_screen'
export { TaskRoutes } from '../tasks/task_routes'
export { TimelineScreen } from '../timeline/timeline_screen'
export { SearchDialog } from './search_dialog'
export { ShortcutsDialog } from './shortcuts_dialog'
