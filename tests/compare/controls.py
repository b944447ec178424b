"""Control cases: a case without the feature that is said to explain its difference.

Some intended differences cannot be recognised in the outputs, only in the script or the data. Such a reason would also excuse any
other fault in that case. So the case is run again without the feature, and must then be equal or have another reason.
"""
import copy
from collections.abc import Callable

from scripts import Case

Control = Callable[[Case], Case]


def in_time_order(case: Case) -> Case:
    by_tags = '|combine' in str(case['statements'])  # as cases.py orders them
    data = sorted(case['data'], key=lambda p: (p[3], sorted(p[1].items()) if by_tags else []))
    return {**case, 'data': data, 'late': False}


def first_points(count: int) -> Control:
    return lambda case: {**case, 'data': case['data'][:count]}


def without(beginning: str) -> Control:
    """Removes the nodes ('|groupBy(') or properties ('.flapping(') that begin so."""
    def control(case: Case) -> Case:
        new = copy.deepcopy(case)
        for statement in new['statements']:
            statement['nodes'] = [[part for part in node if not part[0].startswith(beginning)]
                                  for node in statement['nodes'] if not node[0][0].startswith(beginning)]
        return new
    return control


def ids_of_groups(case: Case) -> Case:
    """Each alert node has one event ID for each group."""
    new = without('.id(')(case)
    for node in (n for s in new['statements'] for n in s['nodes'] if n[0][0].startswith(('|alert(', '|deadman('))):
        node.insert(1, [".id('{{ .Group }}')"])
    return new
