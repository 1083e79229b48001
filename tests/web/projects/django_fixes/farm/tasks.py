from celery import Celery

from farm.models import Hive

app = Celery()
app.conf.task_always_eager = True


@app.task
def harvest():
    hives = Hive.objects.all()
    for hive in hives:
        hive.jars += 3
        hive.save()
