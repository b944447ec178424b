"""Control cases: a case without the feature that is said to explain its difference.

Some intended differences cannot be recognised in the outputs, only in the script or the data. Such a reason would also excuse any
other fault in that case. So the case is run again without the feature, and must then be equal or have another reason.
"""
import copy
import json
import re
from collections.abc import Callable

from expressions import INEXACT
from scripts import S, Case

Control = Callable[[Case], Case]
COMBINES_ALL = '|combine(lambda: TRUE, lambda: TRUE)'
INEXACT_CALL = re.compile(rf"\b({'|'.join(INEXACT)})\(")


def in_time_order(case: Case) -> Case:
    by_tags = '|combine' in str(case['statements'])  # as cases.py orders them
    data = sorted(case['data'], key=lambda p: (p[3], sorted(p[1].items()) if by_tags else []))
    return {**case, 'data': data, 'late': False}


def with_later_points(case: Case) -> Case:
    """The data are followed by a copy of themselves, at least a minute later. Then the reference sends what it held back."""
    times = [p[3] for p in case['data']] or [0]
    shift = ((max(times) - min(times)) // (60 * S) + 2) * 60 * S
    return {**case, 'data': [*case['data'], *((name, tags, fields, at + shift) for name, tags, fields, at in case['data'])]}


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


def combining_all(case: Case) -> Case:
    """The expressions of combine() are true for all points."""
    new = copy.deepcopy(case)
    for node in (n for s in new['statements'] for n in s['nodes'] if n[0][0].startswith('|combine(')):
        node[0] = [COMBINES_ALL]
    return new


def in_one_group(case: Case) -> Case:
    """No node groups its points."""
    return without('|groupBy(')(without('.groupBy')(case))


def failing_with_either_side(case: Case) -> Case:
    """if() in place of AND and OR. It evaluates both sides, and so fails in both servers if one does."""
    strict = json.dumps(case['statements']).replace('({} AND {})', 'if({}, {}, FALSE)').replace('({} OR {})', 'if({}, TRUE, {})')
    return {**case, 'statements': json.loads(strict)}


def exact_functions(case: Case) -> Case:
    """abs() in place of each function whose last digit depends on the library."""
    return {**case, 'statements': json.loads(INEXACT_CALL.sub('abs(', json.dumps(case['statements'])))}
