package search

// The stop words of each language: articles, pronouns, question words, auxiliary verbs, and the
// most frequent prepositions and conjunctions. A query omits them; the index does not.
//
//nolint:misspell // not English
const (
	arabicStopWords = " في من إلى الى على عن مع و أو او ثم بل لكن أن ان إن لا لم لن ما ماذا متى أين اين كيف لماذا هل هو هي هم أنا انا نحن" +
		" أنت هذا هذه ذلك تلك الذي التي الذين كان كانت يكون قد كل بعض عند بين حتى إذا اذا "
	danishStopWords = " en et den det de og eller men at som i på til af for med om fra ved er var være har havde have kan skal vil blev" +
		" jeg du han hun vi man mig dig sig min din sin ikke der her så hvad hvem hvor hvordan hvorfor hvornår hvilken hvis denne dette disse "
	dutchStopWords = " de het een en of maar dat die dit deze als dan in op aan van voor met naar bij uit om te over door is zijn was waren" +
		" ben heb heeft hebben had wordt worden kan zal ik je jij hij zij ze we wij mijn zich niet er ook wat wie waar hoe waarom wanneer welke "
	englishStopWords = " a an the this that these those and or but if then than so as because of in on at to for from by with about into" +
		" am is are was were be been being do does did have has had can could shall should will would must might" +
		" i me my we our you your he him his she her it its they them their there no not any some such" +
		" what which who whom whose when where why how s t d m ll re ve don doesn didn isn aren wasn weren "
	finnishStopWords = " ja tai vai mutta että kun jos koska kuin sekä myös ei en on ovat oli olivat olla olen minä sinä hän me te he se ne" +
		" tämä tuo nämä sen joka jotka mikä mitä kuka missä miten kuinka miksi milloin niin kanssa "
	frenchStopWords = " le la les l un une des du de d au aux et ou mais donc si que qu qui quoi dont à a en dans sur pour par avec chez" +
		" je j tu il elle on nous vous ils elles me m te t se s lui leur y mon ma mes sa ses notre votre ce c cet cette ces ne n pas" +
		" suis est sont était être ai ont avait avoir où quand comment pourquoi quel quelle quels quelles "
	germanStopWords = " der die das den dem des ein eine einen einem einer eines und oder aber dass daß wenn als ob in im an am auf aus bei" +
		" mit nach von vom zu zum zur für über um ich du er sie es wir ihr man mich mir sich mein meine dieser diese dieses nicht auch so" +
		" bin ist sind war waren sein habe hat haben hatte wird werden wurde kann was wer wo wie warum wann welche welcher welches "
	hungarianStopWords = " a az egy és vagy de hogy ha mert mint is sem nem meg már csak van vannak volt lesz én te ő mi ti ők ez ezt azt" +
		" ami aki amely mit ki hol hogyan miért mikor melyik "
	irishStopWords = " an na a agus nó ach má dá go nach ní níl is ba tá bhí atá ag ar as de do i in le ó faoi chun sa mé tú sé sí muid" +
		" sibh siad é í iad mo seo sin cad cé cá conas cathain "
	italianStopWords = " il lo la i gli le l un uno una di d a da in con su per tra fra del dello della dell dei degli delle al alla all ai" +
		" dal dalla nel nella nell sul sulla e ed o ma se che non io tu lui lei noi voi loro mi ti si ci mio mia suo sua questo questa" +
		" quello quella è sono era essere ho ha hanno chi cosa come dove quando perché quale quali "
	norwegianStopWords = " en ei et den det de og eller men at å som i på til av for med om fra ved er var være har hadde ha kan skal vil ble" +
		" jeg du han hun vi man meg deg seg min din sin ikke der her så hva hvem hvor hvordan hvorfor når hvilken hvis denne dette disse "
	portugueseStopWords = " o a os as um uma uns umas de do da dos das em no na nos nas ao aos à às por pelo pela para com e ou mas se que" +
		" não nao eu tu ele ela nós você eles elas me te lhe meu minha seu sua este esta esse essa isto isso é são foi era ser está estão" +
		" tem há quem qual quais como onde quando porque "
	romanianStopWords = " un o unei unui și şi si sau dar că dacă să de la în in pe cu din pentru prin despre a al ai ale nu eu tu el ea noi" +
		" voi ei ele se își meu mea acest această este e sunt era fost fi am are au ce cine care cum unde când "
	russianStopWords = " и или но а что чтобы если как в во на с со к по из от до за для о об у при не ни же ли бы я ты он она оно мы вы они" +
		" мне меня его её ее их мой свой это этот эта эти тот то так есть был была было были быть кто где когда почему зачем какой какая какие "
	spanishStopWords = " el la los las lo un una unos unas de del a al en con por para sobre y e o u pero si que porque no yo tú tu él ella" +
		" nosotros usted ellos ellas me te se nos le les mi mis su sus este esta estos estas esto ese esa eso es son era fue ser está están" +
		" he ha han hay qué quién quien cuál cual cuáles cómo como dónde donde cuándo cuando "
	swedishStopWords = " en ett den det de och eller men att som i på till av för med om från vid är var vara har hade ha kan ska vill blev" +
		" jag du han hon vi ni man mig dig sig min din sin inte där här så vad vem hur varför när vilken denna detta dessa "
	tamilStopWords = " ஒரு மற்றும் அல்லது ஆனால் என்று என இந்த அந்த இது அது நான் நீ நாம் அவன் அவள் அவர் அவர்கள் என்ன யார் எங்கே எப்படி ஏன் எப்போது" +
		" உள்ளது இல்லை "
	turkishStopWords = " bir ve veya ya ama fakat ki de da ile için gibi kadar çünkü eğer değil mi mı mu mü ben sen o biz siz onlar bu şu" +
		" ne kim nerede nasıl neden niçin hangi nedir "
)
