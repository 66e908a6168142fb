#!/usr/bin/env python3
"""A warm worker: it loads a model once, and then does one task after the other.

Copy this file, and replace load and handle. docs/allowing.md has the protocol.
"""

import json
import traceback


def load():
    """Do what is slow and the same for all tasks."""
    print("loading the model")  # what a worker prints goes to the task's log
    return {"good": 1, "great": 2, "bad": -1, "awful": -2}


def handle(model, task):
    """Return the output of one task as text. A task may also write files whose names begin with task["out"]."""
    if "in" in task:
        with open(task["in"], encoding="utf-8") as file:
            text = file.read()
    else:
        text = task["line"]
    return f"{sum(model.get(word, 0) for word in text.lower().split())}\n"


def serve():
    model = load()
    with open(3, encoding="utf-8") as tasks, open(4, "w", encoding="utf-8") as answers:
        for line in tasks:
            try:
                answer = {"output": handle(model, json.loads(line))}
            except Exception as error:
                traceback.print_exc()
                answer = {"error": f"{type(error).__name__}: {error}"}
            print(json.dumps(answer), file=answers, flush=True)


if __name__ == "__main__":
    serve()
