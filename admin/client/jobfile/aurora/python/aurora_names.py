"""The names that a .aurora file can use without importing them: types, units, and the functions that build tasks."""

import functools
import importlib
import itertools
import json
import sys
from collections.abc import Callable, Iterable, Sequence
from types import ModuleType, SimpleNamespace
from typing import Any

pystachio: Any = importlib.import_module("pystachio")  # it has no type annotations
NAMES: dict[str, Any] = {name: value for name, value in vars(pystachio).items() if name[0].isupper()}
UNITS = {name: 1024**power for power, name in enumerate(("BYTES", "KB", "MB", "GB", "TB"))}
# Shared libraries of job files import the same names from these.
MODULES = ("apache.aurora.config.schema.base", "apache.thermos.config.schema")

Fold = Callable[[Iterable[Any]], Any]


def field_type(notation: str) -> Any:
    """The class for a type in the notation of ../schema.h."""
    if notation == "Map":
        return pystachio.Map(pystachio.String, pystachio.String)
    if notation.startswith("*"):
        return pystachio.List(field_type(notation[1:]))
    if "|" in notation:
        return pystachio.Choice([NAMES[name] for name in notation.split("|")])

    name, _, values = notation.partition("=")
    if values:
        NAMES[name] = pystachio.Enum(name, tuple(values.split(",")))
    return NAMES[name]


def define_structs(schema: list[list[str]]) -> None:
    for owner, rows in itertools.groupby(schema, lambda row: row[0]):
        fields = {}
        for _, name, notation, otherwise in rows:
            fields[name] = field_type(notation)
            if otherwise == "required":
                fields[name] = pystachio.Required(fields[name])
            elif otherwise:
                fields[name] = pystachio.Default(fields[name], json.loads(otherwise))
        NAMES[owner] = type(pystachio.Struct)(owner, (pystachio.Struct,), fields)


def order(*processes: Any) -> list[Any]:
    return [NAMES["Constraint"](order=[p if isinstance(p, str) else p.name() for p in processes])]


def simple_task(name: str, command: str) -> Any:
    resources = {"cpu": 1.0, "ram": UNITS["GB"], "disk": UNITS["GB"]}
    return NAMES["Task"](name=name, processes=[{"name": name, "cmdline": command}], resources=resources)


def make_sequential(task: Any) -> Any:
    if task.has_constraints() and task.constraints().get():
        raise ValueError("a sequential task cannot have constraints of its own")
    return task(constraints=order(*task.processes())) if task.has_processes() else task


def fold_resources(fold: Fold, resources: Iterable[Any]) -> Any:
    given: list[dict[str, Any]] = [{}] + [r.interpolate()[0].get() for r in resources if r is not pystachio.Empty]
    return NAMES["Resources"]({name: fold(r.get(name, 0) for r in given) for name in NAMES["Resources"].TYPEMAP})


def add_up(numbers: Iterable[Any]) -> Any:
    """From Python 3.12 on, sum() rounds differently, which would change the CPUs of a deployed job."""
    return functools.reduce(lambda a, b: a + b, numbers, 0)


def merge_tasks(tasks: Sequence[Any], resources: Fold, waits: Fold, orders: list[Any]) -> Any:
    """The last task, with the processes and constraints of all."""
    if not tasks:
        return NAMES["Task"]()
    return tasks[-1](
        processes=list(dict.fromkeys(p for task in tasks for p in task.processes())),
        constraints=[*dict.fromkeys(c for task in tasks for c in task.constraints()), *orders],
        resources=fold_resources(resources, (task.resources() for task in tasks)),
        finalization_wait=waits(task.finalization_wait().get() for task in tasks),
    )


def combine_tasks(*tasks: Any, **fields: Any) -> Any:
    """Runs the tasks concurrently."""
    return merge_tasks(tasks, resources=add_up, waits=max, orders=[])(**fields)


def concat_tasks(*tasks: Any, **fields: Any) -> Any:
    """Runs the tasks one after the other."""
    stages = [list(task.processes()) for task in tasks]
    pairs = [pair for i in range(1, len(stages)) for pair in itertools.product(stages[i - 1], stages[i])]
    orders = [order(before, after)[0] for before, after in pairs if before != after]
    return merge_tasks(tasks, resources=max, waits=add_up, orders=orders)(**fields)


def format_options(dashes: str, /, *groups: Any, **named: Any) -> str:
    """Command-line options from names and dictionaries. An option of one letter always has one dash."""
    words = []
    for group in (*groups, named):
        for name, value in ({group: None} if isinstance(group, str) else group).items():
            words.append((dashes if len(name) > 1 else "-") + name)
            if value:
                words.append(str(value))
    return " ".join(words)


def predefined_names(schema: list[list[str]]) -> dict[str, Any]:
    define_structs(schema)
    options = SimpleNamespace(
        java=functools.partial(format_options, "-"), python=functools.partial(format_options, "--")
    )
    NAMES.update(
        UNITS,
        AURORA_EXECUTOR_NAME=NAMES["ExecutorConfig"]().name().get(),
        MesosJob=NAMES["Job"],
        Service=NAMES["Job"](service=True),
        DefaultHealthChecker=NAMES["HealthCheckerConfig"](http={}),
        DefaultLifecycleConfig=NAMES["LifecycleConfig"](http={}),
        DisableLifecycle=NAMES["LifecycleConfig"](),
        SimpleTask=simple_task,
        SequentialTask=lambda *args, **fields: make_sequential(NAMES["Task"](*args, **fields)),
        order=order,
        combine_tasks=combine_tasks,
        concat_tasks=concat_tasks,
        java_options=options.java,
        python_options=options.python,
        Options=options,
        Processes=SimpleNamespace(order=order),
        Tasks=SimpleNamespace(
            combine=combine_tasks, concat=concat_tasks, simple=simple_task, sequential=make_sequential
        ),
        Units=SimpleNamespace(
            resources_sum=lambda *resources: fold_resources(add_up, resources),
            resources_max=functools.partial(fold_resources, max),
        ),
    )

    for module in MODULES:
        for package in itertools.accumulate(module.split("."), "{}.{}".format):
            sys.modules.setdefault(package, ModuleType(package))
        vars(sys.modules[module]).update(NAMES)
    return NAMES
