<?xml version="1.0" encoding="utf-8"?>
<testsuite name="onceproof" tests="1" failures="0" skipped="0"><testcase classname="onceproof" name="audit" /></testsuite>
