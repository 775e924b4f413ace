# SPDX-License-Identifier: MIT
"""Implements job.step(), job.sleep() and the other methods of jobqueue/steps.py.

step.py has the steps that call a function, waits.py those that wait for a time or a signal, and
child_jobs.py those that wait for other jobs. The remaining modules support these three.
"""
